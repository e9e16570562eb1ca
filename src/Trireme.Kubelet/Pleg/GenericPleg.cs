using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Cri;
using Trireme.Primitives;

namespace Trireme.Kubelet.Pleg;

/// <summary>Pod lifecycle event generator: notices at the runtime what nobody told the kubelet, and wakes the pod's worker.</summary>
/// <remarks>
/// Everything is listed once per period. Where the runtime has events (containerd 1.7, CRI-O) they wake workers at once and the list is only
/// the safety net, asked for less often.
/// </remarks>
internal sealed class GenericPleg(ICri cri, Action<string> wake, TimeSpan period, TimeProvider time, ILogger<GenericPleg> logger)
{
    private const int EventedSlowdown = 10;
    private static readonly TimeSpan s_unhealthyAfter = TimeSpan.FromMinutes(3);

    private static readonly Histogram<double> s_relist = Meters.Shared.CreateHistogram<double>("kubelet_pleg_relist_duration_seconds", "s", "Duration in seconds for relisting pods in PLEG.");

    private readonly Wakeup _relist = new(time);
    private volatile PlegSnapshot _last = PlegSnapshot.Empty;
    private volatile bool _evented;
    private long _lastRelist = time.GetTimestamp();

    /// <summary>Why the generator cannot be relied on; null when it can.</summary>
    public string? Unhealthy
    {
        get
        {
            var silent = time.GetElapsedTime(Volatile.Read(ref _lastRelist));
            return silent < s_unhealthyAfter ? null : $"PLEG is not healthy: pleg was last seen active {(int)silent.TotalSeconds}s ago";
        }
    }

    /// <summary>Containers that ran at the last look.</summary>
    public int RunningContainers => _last.Parts.Count(p => p.Key.StartsWith("c:", StringComparison.Ordinal) && p.Value.State == (int)Cri.V1.ContainerState.ContainerRunning);

    /// <summary>Uids of the pods that the runtime had at the last look.</summary>
    public IReadOnlyCollection<string> Pods => [.. _last.Parts.Values.Select(p => p.PodUid).Distinct()];

    public Task RunAsync(CancellationToken cancellationToken) =>
        Loops.RunTogetherAsync(cancellationToken, RelistLoopAsync, EventLoopAsync);

    /// <summary>Looks once and wakes the workers of what has changed.</summary>
    public async Task RelistAsync(CancellationToken cancellationToken)
    {
        using var round = LoopWatch.Begin();
        var began = time.GetTimestamp();
        var sandboxes = cri.ListPodSandboxAsync(null, cancellationToken);
        var containers = cri.ListContainersAsync(null, cancellationToken);
        var now = PlegSnapshot.Of(await sandboxes, await containers);
        var before = _last;
        _last = now;
        s_relist.Record(time.GetElapsedTime(began).TotalSeconds);
        Volatile.Write(ref _lastRelist, time.GetTimestamp());
        foreach (var uid in PlegDiff.ChangedPods(before, now))
        {
            wake(uid);
        }
    }

    private async Task RelistLoopAsync(CancellationToken cancellationToken)
    {
        string? failure = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await RelistAsync(cancellationToken);
                failure = null;
            }
            catch (CriException e)
            {
                // Told once, not every second for as long as the runtime is away.
                if (failure != e.Message)
                {
                    logger.LogWarning("Failed to list pods from the container runtime: {Error}", e.Message);
                }

                failure = e.Message;
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }

            await _relist.WaitAsync(Polling.Align(_evented ? period * EventedSlowdown : period), cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task EventLoopAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                // A quiet node sends no first event. A runtime without events refuses at once.
                _evented = true;
                await foreach (var change in cri.GetContainerEventsAsync(cancellationToken))
                {
                    if (change.PodSandboxStatus?.Labels.TryGetValue(RuntimeLabels.PodUid, out var uid) == true)
                    {
                        wake(uid);
                    }
                }
            }
            catch (CriException e) when (e.IsUnimplemented)
            {
                return;
            }
            catch (CriException)
            {
                // The runtime is restarting: relisting tells; try again.
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
            finally
            {
                _evented = false;
                _relist.Call();
            }

            await Task.Delay(TimeSpan.FromSeconds(5), time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
