using Trireme.Api.Balancers;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Client.Events;
using Trireme.Controllers.Jobs;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Unattended;

/// <summary>Says in an event when an object was accepted and nobody acts on it: because Trireme cannot, or because whom it names is not there. Kubernetes is silent then.</summary>
internal sealed class UnattendedController : IController
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(5);

    // Whom the user has installed for it gets so long to show himself.
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    // Events last an hour.
    private static readonly TimeSpan s_again = TimeSpan.FromMinutes(45);

    private readonly ControllerContext _context;
    private readonly IEventRecorder _events;
    private readonly List<Func<IEnumerable<(IKubernetesObject Object, string Reason, string Message)>>> _rules = [];
    private Dictionary<(string? Uid, string Reason), long> _said = [];

    public UnattendedController(ControllerContext context)
    {
        _context = context;
        _events = context.EventRecorder(Name);
        var toEnable = context.Options.LoadBalancer
            ? $"edit the ConfigMap kube-system/{LoadBalancers.Settings} and set {LoadBalancers.AddressesKey}"
            : "remove load-balancer from the setting 'disable'";
        Say<Service>("NoLoadBalancer", s_patience, s => s.Spec?.Type != "LoadBalancer" || s.Status?.LoadBalancer?.Ingress?.Count > 0 || s.Assignment() is not null ? null
            : s.Spec.LoadBalancerClass is not (null or LoadBalancers.Class) ? $"Load balancer \"{s.Spec.LoadBalancerClass}\" has not assigned this Service an address: check that it is running"
            : $"No load balancer has assigned this Service an address. To use the built-in one, {toEnable}");
        Say<Ingress>("NoIngressController", s_patience, i => i.Status?.LoadBalancer?.Ingress?.Count > 0 ? null
            : "No ingress controller has assigned this Ingress an address: check that its class has a controller; for class trireme, see the events of Service kube-system/trireme-ingress");
        Say<Job>("NoController", s_patience, j => JobController.IsOurs(j) || j.Status?.StartTime is not null || j.Status?.Conditions?.Count > 0 ? null
            : $"Controller \"{j.Spec?.ManagedBy}\" (spec.managedBy) has not started this Job: check that it is running");
        Say<Pod>("NoScheduler", s_patience, p => p.Spec is not { NodeName: null or "", SchedulerName: not "default-scheduler" } || p.Status?.Conditions?.Count > 0 ? null
            : $"Scheduler \"{p.Spec.SchedulerName}\" has not processed this pod: check that it is running, or remove schedulerName");
        if (!context.Options.NetworkPolicy)
        {
            const string Message = "network-policy is disabled and no known replacement is running: this policy may have no effect";
            var (policies, daemonSets) = (context.Informers.For<NetworkPolicy>().Indexer, context.Informers.For<DaemonSet>().Indexer);
            _rules.Add(() => daemonSets.List().Any(PolicyEngines.IsRunning) ? [] : policies.List().Select(p => ((IKubernetesObject)p, "NotEnforced", Message)));
        }
    }

    public string Name => "unattended-objects-controller";

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            Look();
            await Task.Delay(s_interval, _context.TimeProvider, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Says what is not said yet, or so long ago that it will soon be forgotten. Of a crowd a part, and the rest the next times.</summary>
    internal void Look()
    {
        var time = _context.TimeProvider;
        var said = new Dictionary<(string?, string), long>();
        var left = 50;
        foreach (var (obj, reason, message) in _rules.SelectMany(rule => rule()))
        {
            var key = (obj.Metadata.Uid, reason);
            if (_said.TryGetValue(key, out var at) && time.GetElapsedTime(at) < s_again)
            {
                said[key] = at;
            }
            else if (left-- > 0)
            {
                _events.Event(obj, "Warning", reason, message);
                said[key] = time.GetTimestamp();
            }
        }

        _said = said;
    }

    private void Say<T>(string reason, TimeSpan? patience, Func<T, string?> message)
        where T : class, IKubernetesObject<T>
    {
        var unattended = Indices.Subset(_context.Informers.For<T>().Indexer, reason, o => o.Metadata.DeletionTimestamp is null && message(o) is not null);
        _rules.Add(() => unattended().Where(o => !IsNew(o)).Select(o => ((IKubernetesObject)o, reason, message(o)!)));

        bool IsNew(T obj) => _context.TimeProvider.GetUtcNow() - obj.Metadata.CreationTimestamp < patience;
    }
}
