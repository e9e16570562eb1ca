using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Rebalancing;

/// <summary>Has other nodes pull the images of a single writer whose eviction a drain has asked for.</summary>
internal sealed class ImagePrefetchController : Controller
{
    // The scheduler prefers nodes that have an image.
    private const int MaxNodes = 5;

    private static readonly TimeSpan s_pullInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_uncordonInterval = TimeSpan.FromSeconds(5);

    private readonly ClusterView _cluster;
    private readonly IIndexer<Pod> _pods;
    private readonly MoveWriter _writer;
    private readonly IEventRecorder _events;

    public ImagePrefetchController(ControllerContext context)
        : base("image-prefetch-controller", context, 2)
    {
        _cluster = new ClusterView(context.Informers);
        _pods = context.Informers.For<Pod>().Indexer;
        _events = context.EventRecorder(Name);
        _writer = new MoveWriter(Client, new PodControl(Client, _events, context.NewRandom()));
        context.Informers.For<Pod>().AddEventHandler(new ResourceEventHandler<Pod>(OnPod, (_, pod) => OnPod(pod)));

        void OnPod(Pod pod)
        {
            if (DrainMark.Of(pod) is not null && ImagePrefetch.AppliesTo(pod))
            {
                Enqueue(pod);
            }
        }
    }

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        if (_pods.Get(key.Namespace, key.Name) is not { } pod || DrainMark.Of(pod) is not { } mark)
        {
            return ReconcileResult.Done;
        }

        var isDraining = _cluster.NodeOf(pod)?.Spec?.Unschedulable == true;
        if (isDraining && mark.State == DrainState.Replaced)
        {
            return ReconcileResult.After(s_uncordonInterval);
        }

        var selector = new ListOptions { LabelSelector = $"{PrefetchPod.Label}={pod.Metadata.Uid}" };
        var pulls = (await Client.ListAsync<Pod>(key.Namespace, selector, cancellationToken)).Items;
        if (isDraining && mark.State == DrainState.Requested && await StartAsync(pod, cancellationToken))
        {
            await _writer.MarkAsync(pod, new(DrainState.Accepted, Time.GetUtcNow()), cancellationToken);
            return ReconcileResult.After(s_pullInterval);
        }

        if (isDraining && !pulls.TrueForAll(HasFinished) && Time.GetUtcNow() - mark.Since < ImagePrefetch.Timeout)
        {
            return ReconcileResult.After(s_pullInterval);
        }

        foreach (var pull in pulls)
        {
            await _writer.DeleteAsync(pull, cancellationToken);
        }

        await _writer.MarkAsync(pod, isDraining ? new(DrainState.Replaced, Time.GetUtcNow()) : null, cancellationToken);
        return ReconcileResult.Done;
    }

    // A pull that fails does not hold the drain up either.
    private static bool HasFinished(Pod pull) =>
        pull.IsTerminal()
        || (
            pull.Status?.ContainerStatuses is [_, ..] containers
            && containers.TrueForAll(container =>
                container.State?.Waiting?.Reason is not ("ContainerCreating" or "PodInitializing")
            )
        );

    /// <returns>Whether any node pulls.</returns>
    private async Task<bool> StartAsync(Pod cached, CancellationToken cancellationToken)
    {
        // The caches keep neither the images of pods nor those of nodes.
        if (Context.Options.IsAutomationPaused() || await _writer.ReadAsync(cached, cancellationToken) is not { } pod)
        {
            return false;
        }

        List<PersistentVolume> volumes = [];
        foreach (
            var claim in pod.Spec!.Volumes!.Select(volume => volume.PersistentVolumeClaim?.ClaimName).OfType<string>()
        )
        {
            if (await VolumeOfAsync(pod.Metadata.Namespace, claim, cancellationToken) is { } found)
            {
                volumes.Add(found);
            }
        }

        var all = await Client.ListAsync<Node>(null, null, cancellationToken);
        var nodes = ImagePrefetch.NodesLacking(pod, all.Items, volumes);
        var pulling = new List<string>();
        foreach (var node in nodes.Select(node => node.Metadata.Name!).Take(MaxNodes))
        {
            try
            {
                await Client.CreateAsync(PrefetchPod.For(pod, node), cancellationToken);
                pulling.Add(node);
            }
            catch (ApiException error) when (error.IsAlreadyExists)
            {
                pulling.Add(node);
            }
            catch (ApiException error)
                when (error.Code
                        is HttpStatusCode.Forbidden
                            or HttpStatusCode.BadRequest
                            or HttpStatusCode.UnprocessableEntity
                )
            {
                _events.Event(
                    pod,
                    "Normal",
                    "PrefetchDeclined",
                    $"Its images are not pulled on {node}: {error.Message}"
                );
            }
        }

        if (pulling.Count > 0)
        {
            _events.Event(
                pod,
                "Normal",
                "Prefetching",
                $"Pulling its images on {string.Join(", ", pulling)} before it is evicted"
            );
        }

        return pulling.Count > 0;
    }

    private async Task<PersistentVolume?> VolumeOfAsync(
        string? space,
        string claim,
        CancellationToken cancellationToken
    ) =>
        await Client.FindAsync<PersistentVolumeClaim>(space, claim, cancellationToken)
            is { Spec.VolumeName: { Length: > 0 } name }
            ? await Client.FindAsync<PersistentVolume>(null, name, cancellationToken)
            : null;
}
