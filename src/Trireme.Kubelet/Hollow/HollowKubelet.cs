using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Kubelet.Hollow;

/// <summary>
/// Many nodes in one process that run nothing: they register, send heartbeats, show the pods bound to them as Running and Ready, and let go of
/// deleted ones. For control planes without root, and for measuring schedulers and API servers with thousands of nodes. Upstream: kubemark, kwok.
/// </summary>
/// <remarks>All share one connection, one watch of nodes and one of pods; real kubelets have their own.</remarks>
public sealed class HollowKubelet(HollowOptions options, IApiClient client, ILoggerFactory loggers, TimeProvider time)
{
    // Enough to see that there is work; the whole object is read when it is done.
    private static readonly Dictionary<Type, Projection> s_projections = new()
    {
        [typeof(Node)] = Projection.Parse($"metadata{{name uid resourceVersion annotations{{{WellKnownAnnotations.PoweredOff}}}}} status{{conditions[]{{type status}}}}"),
        [typeof(Pod)] = Projection.Parse(
            "metadata{name namespace uid resourceVersion generation deletionTimestamp} spec{nodeName readinessGates} status{phase podIP observedGeneration conditions[]{type status}}"),
    };

    /// <summary>Simulates the nodes until cancelled.</summary>
    public Task RunAsync(CancellationToken cancellationToken)
    {
        var informers = new InformerFactory(client, loggers, time, projections: s_projections);
        var nodes = new HollowNodes(options, client, informers.For<Node>(), loggers, time);
        var pods = new HollowPods(client, informers.For<Pod>(), nodes, options.EmulatedVersion, time);
        return Loops.RunTogetherAsync(
            cancellationToken,
            stop => WorkAsync<string>(informers, queue => nodes.Follow(queue, pods.Wake), nodes.SyncAsync, stop),
            stop => WorkAsync<NamespacedName>(informers, pods.Follow, pods.SyncAsync, stop),
            nodes.BeatAsync,
            informers.RunAsync);
    }

    private async Task WorkAsync<TKey>(InformerFactory informers, Action<WorkQueue<TKey>> follow, Func<TKey, CancellationToken, Task> sync, CancellationToken cancellationToken)
        where TKey : notnull
    {
        using var queue = new WorkQueue<TKey>(time, maxDelay: TimeSpan.FromSeconds(5));
        follow(queue);
        await informers.WaitForSyncAsync(cancellationToken);
        await Task.WhenAll(Enumerable.Range(0, options.Workers).Select(_ => queue.WorkAsync(TryAsync, cancellationToken)));

        async Task TryAsync(TKey key, CancellationToken stop)
        {
            try
            {
                await sync(key, stop);
                queue.Forget(key);
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException or JsonException)
            {
                queue.AddRateLimited(key);
            }
        }
    }
}
