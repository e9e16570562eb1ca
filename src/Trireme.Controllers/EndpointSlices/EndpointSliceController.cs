using System.Collections.Concurrent;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.NodeLifecycle;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.EndpointSlices;

/// <summary>Keeps EndpointSlices equal to the pods that each Service selects; proxies and DNS send traffic by them.</summary>
/// <remarks>What is to be written is planned by <see cref="SlicePlan"/>. See KEP-752 and KEP-1672 (terminating endpoints).</remarks>
internal sealed class EndpointSliceController : Controller
{
    private const string ByService = "service";

    private readonly ISharedInformer<Service> _services;
    private readonly ISharedInformer<Pod> _pods;
    private readonly ISharedInformer<Node> _nodes;
    private readonly ISharedInformer<EndpointSlice> _slices;
    private readonly ServicePods _servicePods;
    private readonly UnhealthyEndpoints _unhealthy;
    private readonly Func<IReadOnlyCollection<Service>> _sharedOut;
    private readonly SliceWriter _writer;
    private readonly IEventRecorder _events;
    private readonly ConcurrentDictionary<NamespacedName, bool> _hasHints = new();

    public EndpointSliceController(ControllerContext context)
        : base("endpointslice-controller", context, context.Options.Workers("service-endpoint", 5))
    {
        _writer = new SliceWriter(context);
        _events = context.EventRecorder(Name);
        _services = context.Informers.For<Service>();
        _pods = context.Informers.For<Pod>();
        _nodes = context.Informers.For<Node>();
        _slices = context.Informers.For<EndpointSlice>();
        _servicePods = new ServicePods(_services.Indexer, _pods.Indexer);
        _unhealthy = new UnhealthyEndpoints(context.Informers, pod => _servicePods.Enqueue(pod, Queue));
        _sharedOut = Indices.Subset(_services.Indexer, "shared-out", TopologyHints.IsAuto);
        NodeLifecycleController.AddNodeIndex(_pods);
        _slices.Indexer.AddIndex(ByService, static slice => ServiceOf(slice) is { } key ? [key.ToString()] : []);
        _services.AddEventHandler(new ResourceEventHandler<Service>(Enqueue, (_, now) => Enqueue(now), Enqueue));
        _pods.AddEventHandler(_servicePods.Handler(Queue));
        _slices.AddEventHandler(new ResourceEventHandler<EndpointSlice>(EnqueueService, (_, now) => EnqueueService(now), EnqueueService));
        _nodes.AddEventHandler(new ResourceEventHandler<Node>(node => OnNode(null, node), OnNode, node => OnNode(node, null)));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_services.Indexer.Get(key.Namespace, key.Name) is not { } service)
        {
            // The garbage collector removes the slices with their owner.
            _writer.Forget(key);
            _hasHints.TryRemove(key, out _);
            return ReconcileResult.Done;
        }

        if (service.Spec?.Selector is not { Count: > 0 } || service.Spec.Type == "ExternalName" || service.Metadata.DeletionTimestamp is not null)
        {
            // Without a selector the endpoints are somebody else's.
            return ReconcileResult.Done;
        }

        var existing = _slices.Indexer.ByIndex(ByService, key.ToString());
        if (_writer.IsBehind(key, existing))
        {
            // The slices that we wrote last are not in the cache yet: planning on it would make them twice. Their arrival brings us back;
            // should it be lost, time does.
            return ReconcileResult.After(TimeSpan.FromSeconds(1));
        }

        var pods = _servicePods.Of(service).ToList();
        var plan = SlicePlan.Of(service, pods, existing, ZoneOf, () => _nodes.Indexer.List(), _unhealthy.Among(service, pods));
        await _writer.ApplyAsync(key, plan.Create, plan.Update, plan.Delete, cancellationToken);
        TellOfHints(key, service, plan.WhyNoHints);
        return ReconcileResult.Done;
    }

    protected override void OnTermStarted() => _writer.Clear();

    /// <summary>A Service that wants its endpoints shared out is told when that begins, and when it ends.</summary>
    private void TellOfHints(NamespacedName key, Service service, string? whyNot)
    {
        if (!TopologyHints.IsAuto(service))
        {
            _hasHints.TryRemove(key, out _);
        }
        else if (!_hasHints.TryGetValue(key, out var had) || had != whyNot is null)
        {
            _hasHints[key] = whyNot is null;
            var (type, reason, message) = whyNot is null
                ? ("Normal", "TopologyAwareHintsEnabled", "Each zone is served by its own endpoints")
                : ("Warning", "TopologyAwareHintsDisabled", $"All endpoints serve all zones: {whyNot}");
            _events.Event(service, type, reason, message);
        }
    }

    private string? ZoneOf(string node) =>
        _nodes.Indexer.Get(null, node)?.Metadata.Labels is { } labels && labels.TryGetValue(WellKnownLabels.Zone, out var zone) ? zone : null;

    private void EnqueueService(EndpointSlice slice)
    {
        if (ServiceOf(slice) is { } key)
        {
            Queue.Add(key);
        }
    }

    /// <summary>Endpoints carry their node's zone; a pod may be heard of before its node. Shares of zones follow the nodes that are ready.</summary>
    private void OnNode(Node? old, Node? now)
    {
        static string? Zone(Node? node) => node?.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.Zone);
        var hasMoved = now is not null && Zone(old) != Zone(now);
        foreach (var pod in hasMoved ? _pods.Indexer.ByIndex(NodeLifecycleController.ByNode, now!.Metadata.Name!) : [])
        {
            _servicePods.Enqueue(pod, Queue);
        }

        if (hasMoved || TopologyHints.WeightOf(old) != TopologyHints.WeightOf(now))
        {
            foreach (var service in _sharedOut())
            {
                EnqueueSweep(NamespacedName.Of(service), _nodes.Indexer);
            }
        }
    }

    /// <summary>The Service of a slice that is ours.</summary>
    private static NamespacedName? ServiceOf(EndpointSlice slice) => SlicePlan.ServiceOf(slice, SlicePlan.Manager);
}
