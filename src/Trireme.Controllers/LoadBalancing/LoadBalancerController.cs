using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Validation;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.LoadBalancing;

/// <summary>Gives Services of type LoadBalancer their addresses, see <see cref="AddressPlan"/>. Which machine holds one, the proxies settle among themselves.</summary>
/// <remarks>
/// The Services' own status is the only record. Without settings, or with wrong ones, nothing is given and nothing taken: a cluster that was made before there were any may
/// have another load balancer, and a slip of the pen must not close every way in.
/// </remarks>
internal sealed class LoadBalancerController : Controller
{
    private static readonly NamespacedName s_all = new("kube-system", LoadBalancers.Settings);

    private static readonly string s_removedAdvice =
        "Another controller removed this Service's address, and Trireme restored it. "
        + $"To use another load balancer, such as MetalLB, set {LoadBalancers.AddressesKey} to none "
        + $"in the ConfigMap kube-system/{LoadBalancers.Settings}, or give that one a loadBalancerClass";

    private readonly ISharedInformer<Service> _services;
    private readonly ISharedInformer<EndpointSlice> _slices;
    private readonly ISharedInformer<Node> _nodes;
    private readonly ISharedInformer<ConfigMap> _settings;
    private readonly ISharedInformer<ServiceCIDR> _serviceCidrs;
    private readonly IEventRecorder _events;
    private string? _refusedVersion;
    private volatile bool _followsNodes;

    public LoadBalancerController(ControllerContext context)
        : base("service-lb-controller", context, 1)
    {
        _events = context.EventRecorder("service-controller");
        _services = context.Informers.For<Service>();
        _slices = context.Informers.For<EndpointSlice>();
        _nodes = context.Informers.For<Node>();
        _settings = context.Informers.Filtered<ConfigMap>(s_all.Namespace, new ListOptions { FieldSelector = $"metadata.name={s_all.Name}" });
        _settings.AddEventHandler(When<ConfigMap>(_ => true));
        _serviceCidrs = context.Informers.For<ServiceCIDR>();
        _serviceCidrs.AddEventHandler(When<ServiceCIDR>(_ => true));
        _services.AddEventHandler(When<Service>(Matters));
        _nodes.AddEventHandler(When<Node>(_ => _followsNodes));
        _slices.AddEventHandler(When<EndpointSlice>(slice => _followsNodes && ServiceOf(slice) is { } name
            && _services.Indexer.Get(slice.Metadata.Namespace, name)?.Spec is { Type: "LoadBalancer", ExternalTrafficPolicy: "Local" }));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (ReadPool() is not { } pool)
        {
            return ReconcileResult.Done;
        }

        var known = _services.Indexer.List().Where(Matters).ToList();
        _followsNodes = pool == AddressPool.Machines && known.Count > 0;
        var slices = new Lazy<ILookup<(string?, string?), EndpointSlice>>(() => _slices.Indexer.List().ToLookup(s => (s.Metadata.Namespace, ServiceOf(s))));
        var plan = new AddressPlan(pool, [.. _nodes.Indexer.List()], Context.Options.VirtualIP, s => LoadBalancers.NodesServing(slices.Value[(s.Metadata.Namespace, s.Metadata.Name)]))
        {
            ReadsAnnotations = _settings.Indexer.Get(s_all.Namespace, s_all.Name) is { } settings && BalancerAnnotations.AreOn(settings),
        };
        if (!plan.For(known).Any(grant => grant.IsNews))
        {
            return ReconcileResult.Done;
        }

        // What was given a moment ago may not be in the cache, and would be given again.
        var newest = await Client.ListAsync<Service>(null, new ListOptions { FieldSelector = "spec.type=LoadBalancer" }, cancellationToken);
        List<Service> services = [.. newest.Items.Concat(known.Where(s => s.Spec?.Type != "LoadBalancer")).DistinctBy(s => s.Metadata.Uid)];
        var grants = plan.For(services);
        var kept = grants.ToDictionary(grant => grant.Service, grant => grant.Addresses);
        var listed = services.SelectMany(s => s.BalancerAddresses().Except(kept.GetValueOrDefault(s, []))).ToHashSet();
        ApiException? refused = null;

        // An address that passes from one Service to another is given up first, and each write brings another round. One Service that cannot be written stops no other.
        foreach (var planned in grants.Where(grant => grant.IsNews))
        {
            var had = planned.Service.BalancerAddresses().ToList();
            var grant = planned.Reason == LoadBalancers.FromPool ? planned with { Addresses = [.. planned.Addresses.Where(a => had.Contains(a) || !listed.Contains(a))] } : planned;
            if (grant.Addresses.Count < planned.Addresses.Count && grant.Addresses.SequenceEqual(had))
            {
                continue;
            }

            try
            {
                await WriteAsync(grant, cancellationToken);
            }
            catch (ApiException e)
            {
                refused = e.IsNotFound ? refused : e;
            }
        }

        return refused is null ? ReconcileResult.Done : throw refused;
    }

    private static bool Matters(Service service) => service.Spec?.Type == "LoadBalancer" || service.Assignment() is not null;

    private static string? ServiceOf(EndpointSlice slice) => slice.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.ServiceName);

    private AddressPool? ReadPool()
    {
        if (!Context.Options.LoadBalancer)
        {
            return AddressPool.None;
        }

        if (_settings.Indexer.Get(s_all.Namespace, s_all.Name) is not { } settings)
        {
            return null;
        }

        try
        {
            var pool = AddressPool.Parse(settings.Data?.GetValueOrDefault(LoadBalancers.AddressesKey) ?? "");
            return $"{Context.Options.ClusterCidr},{Context.Options.ServiceClusterIpRange}".Split(',')
                .Concat(ServiceCidrRanges.Reserved(_serviceCidrs.Indexer.List()).Select(range => range.ToString()))
                .FirstOrDefault(text => AddressRules.TryParseRange(text, out var range) && pool.Overlaps(range))
                is { } inside ? throw new FormatException($"it overlaps with the pod or service CIDR {inside}") : pool;
        }
        catch (FormatException e)
        {
            if (Interlocked.Exchange(ref _refusedVersion, settings.Metadata.ResourceVersion) != settings.Metadata.ResourceVersion)
            {
                _events.Event(settings, "Warning", "InvalidPool", $"Services keep their addresses and get no new ones until \"{LoadBalancers.AddressesKey}\" is fixed: {e.Message}");
            }

            return null;
        }
    }

    private async Task WriteAsync(Grant grant, CancellationToken cancellationToken)
    {
        var service = grant.Service.Clone();
        var (status, truth, before) = (service.Status ??= new ServiceStatus(), grant.Addresses.Count > 0 ? "True" : "False", service.Assignment());
        if (!Grant.IsOthers(service))
        {
            status.LoadBalancer = new LoadBalancerStatus { Ingress = grant.Addresses.Count == 0 ? null : [.. grant.Addresses.Select(a => new LoadBalancerIngress { Ip = $"{a}", IpMode = "VIP" })] };
        }

        (status.Conditions ??= []).RemoveAll(c => c.Type == LoadBalancers.Assigned);
        if (grant.Reason is not null)
        {
            var since = before?.Status == truth ? before.LastTransitionTime : Time.GetUtcNow();
            status.Conditions.Add(new Condition { Type = LoadBalancers.Assigned, Status = truth, Reason = grant.Reason, Message = grant.Message, LastTransitionTime = since });
        }

        await Client.UpdateStatusAsync(service, cancellationToken);
        var (type, reason, message) = grant switch
        {
            { Reason: null } => ("Normal", "DeletedLoadBalancer", "Deleted load balancer"),
            { Trouble.Length: > 0 } => ("Warning", grant.Reason, grant.Trouble),
            { Addresses: [] } => ("Normal", "EnsuringLoadBalancer", "Waiting for another Service to release the address"),
            _ when Grant.IsErased(grant.Service) => ("Warning", "AddressRemoved", s_removedAdvice),
            _ => ("Normal", "EnsuredLoadBalancer", grant.Message),
        };
        _events.Event(service, type, reason, message);
    }

    private ResourceEventHandler<T> When<T>(Func<T, bool> matters) => ResourceEventHandler.When(matters, () => EnqueueSweep(s_all, _nodes.Indexer));
}
