using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Fencing;

/// <summary>Watches fencing Leases and gated pods. Each node is reconciled on its own, and delays no other.</summary>
internal sealed class TakeoverLoop(
    PodTakeover takeover,
    GatedPods gated,
    InformerFactory informers,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan s_period = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(15);

    private readonly ISharedInformer<Lease> _leases = informers.Filtered<Lease>(
        FencingLeases.Namespace,
        new ListOptions { LabelSelector = FencingLeases.Label }
    );
    private readonly ISharedInformer<Pod> _gatedPods = informers.Filtered<Pod>(
        null,
        new ListOptions { LabelSelector = FencingGate.Label }
    );
    private readonly Dictionary<string, Task> _running = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, string> _errors = new(StringComparer.Ordinal);
    private readonly Wakeup _added = new(time);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        _leases.AddEventHandler(new(OnAdd: _ => _added.Call()));
        _gatedPods.AddEventHandler(new(OnAdd: _ => _added.Call()));
        await Loops.RunTogetherAsync(cancellationToken, informers.RunAsync, stop =>
            Loops.EveryAsync(s_period, time, RoundAsync, stop, LoopWatch.Unbounded)
        );
        await Task.WhenAll(_running.Values);
    }

    private async Task RoundAsync(CancellationToken cancellationToken)
    {
        foreach (var (name, finished) in _running.Where(entry => entry.Value.IsCompleted).ToList())
        {
            _running.Remove(name);
            await finished;
        }

        if (_running.Count == 0 && _leases.Indexer.Count == 0 && _gatedPods.Indexer.Count == 0)
        {
            await _added.WaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);
        }

        foreach (var lease in _leases.Indexer.List())
        {
            Start($"take over the pods of Lease {lease.Metadata.Name}", stop => takeover.ReconcileAsync(lease, stop));
        }

        foreach (var pods in _gatedPods.Indexer.List().GroupBy(pod => pod.Spec?.NodeName))
        {
            if (pods.Key is { Length: > 0 } node)
            {
                var lease = _leases.Indexer.Get(FencingLeases.Namespace, FencingLeases.NameOf(node));
                Start($"update the gated pods of node {node}", stop => gated.ReconcileAsync(node, pods, lease, stop));
            }
        }

        void Start(string action, Func<CancellationToken, Task> step)
        {
            if (!_running.ContainsKey(action))
            {
                _running[action] = AttemptAsync(action, step, cancellationToken);
            }
        }
    }

    private async Task AttemptAsync(
        string action,
        Func<CancellationToken, Task> step,
        CancellationToken cancellationToken
    )
    {
        using var timeout = new CancellationTokenSource(s_timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            await step(either.Token);
            _errors.TryRemove(action, out _);
        }
        catch (ApiException e) when (e.IsConflict)
        {
            // The node or another server was first.
        }
        catch (Exception e) when (e is OperationCanceledException || ExpectedFailure.Is(e))
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (_errors.TryAdd(action, e.Message))
            {
                logger.LogWarning("Failed to {Action}, will retry: {Error}", action, e.Message);
            }

            await Task.Delay(s_retry, time, cancellationToken);
        }
    }
}
