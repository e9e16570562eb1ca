using Trireme.Component.Lifetime;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cgroups;
using Trireme.Primitives;

namespace Trireme.Kubelet.Eviction;

/// <summary>Evicts a pod that has used up its own PID limit, or the largest when pods have used up theirs together.</summary>
internal sealed class PidGuard(
    KubeletOptions options,
    CgroupManager cgroups,
    UrgentEviction eviction,
    TimeProvider time
)
{
    private const int MaxSkippedRounds = 10;

    private readonly ChangeGate _changes = new(TimeSpan.FromMinutes(1), time);
    private long? _lowestLimit;
    private long? _lastTotal;
    private int _skippedRounds;

    public Task RunAsync(CancellationToken cancellationToken) =>
        options.HardThreshold(EvictionSignal.PidAvailable) is { } threshold
            ? Loops.EveryAsync(Polling.Tick, time, stop => CheckAsync(threshold, stop), cancellationToken)
            : Task.CompletedTask;

    private async Task CheckAsync(EvictionThreshold threshold, CancellationToken cancellationToken)
    {
        // A pod cannot approach a limit without changing the total, unless another one shrinks by as much.
        var total = cgroups.AllPods.Pids;
        if (total == _lastTotal && ++_skippedRounds < MaxSkippedRounds)
        {
            return;
        }

        (_lastTotal, _skippedRounds) = (total, 0);
        var pods = eviction.Candidates();
        if (!_changes.IsUnchanged(pods.Count))
        {
            // Pods keep the limit with which they were started.
            var limits = pods.Select(p => cgroups.Find(p.Uid())?.PidLimit).Append(options.PodMaxPids);
            _lowestLimit = limits.Where(limit => limit > 0).Min();
            _changes.Settle();
        }

        var areFarFromLimits = total <= _lowestLimit / 2;
        var exhausted = pods.FindAll(p =>
            !areFarFromLimits && cgroups.Find(p.Uid()) is { } cgroup && IsExhausted(cgroup)
        );
        foreach (var pod in exhausted)
        {
            eviction.Kill(
                pod,
                $"Pod reached its limit of {cgroups.Find(pod.Uid())?.PidLimit} processes and threads. ",
                shortage: null
            );
        }

        foreach (var pod in exhausted)
        {
            await eviction.WaitAsync(pod, () => Shortage(threshold) is null, cancellationToken);
        }

        if (
            Shortage(threshold) is { } left
            && eviction.Candidates().MaxBy(p => cgroups.Processes(p.Uid())) is { } largest
            && cgroups.Processes(largest.Uid()) >= threshold.Value.Of(left.Capacity)
        )
        {
            eviction.Kill(largest, EvictionTarget.Explain(largest, threshold, left, []), threshold.Signal);
            await eviction.WaitAsync(largest, () => Shortage(threshold) is null, cancellationToken);
        }
    }

    private Observation? Shortage(EvictionThreshold threshold) =>
        cgroups.AllPods is { PidLimit: { } limit, Pids: { } used }
        && threshold.IsPassed(limit - used, limit, withReclaim: false)
            ? new Observation(limit - used, limit)
            : null;

    // Processes that fail to fork often exit, so the count hovers below the limit. Older kernels record no peak.
    private static bool IsExhausted(Cgroup pod) =>
        pod is { PidLimit: > 0 and var limit, Pids: { } used }
        && used > limit / 2
        && (KernelFile.Number(pod.FileOf("pids", "peak")) ?? used + (limit / 50)) >= limit;
}
