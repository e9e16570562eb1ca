using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;
using Trireme.Primitives;

namespace Trireme.Kubelet.Eviction;

/// <summary>Ends pods that take more of the disk than they may, and others before the kernel runs out of memory, disk or process numbers, the least important first.</summary>
/// <remarks>https://kubernetes.io/docs/concepts/scheduling-eviction/node-pressure-eviction/</remarks>
/// <param name="options">Thresholds and times.</param>
/// <param name="signals">Tells what is left.</param>
/// <param name="cgroups">Tells memory and processes of pods.</param>
/// <param name="disk">Tells what pods have written.</param>
/// <param name="activePods">The pods that run.</param>
/// <param name="evict">Ends a pod within a time.</param>
/// <param name="hasEnded">Whether a pod, by uid, has ended.</param>
/// <param name="reclaimer">Frees what nobody needs.</param>
/// <param name="events">Tells users.</param>
/// <param name="time">Clock.</param>
/// <param name="logger">Receives what happens.</param>
internal sealed class EvictionManager(
    KubeletOptions options,
    NodeSignals signals,
    ICgroupManager cgroups,
    DiskUsage disk,
    Func<IReadOnlyList<Pod>> activePods,
    Action<Pod, TimeSpan, WaitingReason> evict,
    Func<string, bool> hasEnded,
    DiskReclaimer reclaimer,
    IEventRecorder events,
    TimeProvider time,
    ILogger<EvictionManager> logger)
{
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(10);

    /// <summary>A pod that goes at once still gets this for its SIGTERM.</summary>
    private static readonly TimeSpan s_minimumGrace = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    private static readonly Counter<long> s_evictions = Meters.Shared.CreateCounter<long>("kubelet_evictions", null, "Cumulative number of pod evictions by eviction signal");

    /// <summary>How long a killed pod may take to give back what it held.</summary>
    private static readonly TimeSpan s_releaseTimeout = TimeSpan.FromSeconds(30);

    private const long SignificantBytes = 64 << 20;
    private const int ReclaimChecks = 5;
    private const int EndChecks = 30;

    private readonly PressureTracker _pressure = new(options.EvictionThresholds, options.EvictionPressureTransitionPeriod, time);
    private readonly StorageLimits _limits = new(time);
    private readonly ConcurrentDictionary<EvictionSignal, long> _urgentAt = new();
    private Task _makingRoom = Task.CompletedTask;

    /// <summary>Called when the node's conditions may have changed.</summary>
    public Action Changed { get; set; } = () => { };

    /// <summary>Pressure as the node's conditions show it; null when there is none.</summary>
    public string? MemoryPressure => _pressure.Conditions.Contains(NodeConditionType.MemoryPressure) ? "kubelet has insufficient memory available" : null;

    /// <inheritdoc cref="MemoryPressure"/>
    public string? DiskPressure => _pressure.Conditions.Contains(NodeConditionType.DiskPressure) ? "kubelet has disk pressure" : null;

    /// <inheritdoc cref="MemoryPressure"/>
    public string? PidPressure => _pressure.Conditions.Contains(NodeConditionType.PIDPressure) ? "kubelet has insufficient PID available" : null;

    /// <summary>Why a node that is short of something takes no such pod; null when it does. Under memory pressure alone those go on that ask for some.</summary>
    public WaitingReason? Refuse(Pod pod)
    {
        var conditions = _pressure.Conditions;
        if (conditions.Count == 0 || pod.IsCritical())
        {
            return null;
        }

        if (conditions is [NodeConditionType.MemoryPressure]
            && (PodResources.QosClass(pod.Spec) != PodQOSClass.BestEffort
                || new Tolerations(pod.Spec?.Tolerations).Tolerate(new Taint { Key = WellKnownTaints.MemoryPressure, Effect = TaintEffect.NoSchedule })))
        {
            return null;
        }

        return new WaitingReason("Evicted", $"The node had condition: [{string.Join(' ', conditions)}]. ");
    }

    /// <summary>Evicts a pod between two rounds.</summary>
    /// <param name="pod">The pod.</param>
    /// <param name="message">Why, for its status and event.</param>
    /// <param name="shortage">What the node is short of; null when the pod has only reached a limit of its own.</param>
    public void EvictNow(Pod pod, string message, EvictionSignal? shortage)
    {
        if (shortage is { } signal)
        {
            _urgentAt[signal] = time.GetTimestamp();
            _pressure.Raise(signal);
            s_evictions.Add(1, new KeyValuePair<string, object?>("eviction_signal", EvictionThreshold.NameOf(signal)));
            Changed();
        }

        Evict(pod, message, s_minimumGrace, isDisruption: shortage is not null);
    }

    public Task RunAsync(CancellationToken cancellationToken) => Loops.EveryAsync(s_period, time, RoundAsync, cancellationToken);

    /// <summary>Looks once. Ends all pods that are over a limit of theirs, else at most one for what the node is short of; returns when they have ended.</summary>
    /// <exception cref="CriException">The runtime cannot be asked who takes most.</exception>
    public async Task CheckAsync(CancellationToken cancellationToken)
    {
        var conditions = _pressure.Conditions;
        var observed = await signals.ReadAsync(cancellationToken);
        var due = _pressure.Update(observed);
        if (!conditions.SequenceEqual(_pressure.Conditions))
        {
            Changed();
        }

        var ended = await EnforceLimitsAsync(activePods(), cancellationToken);
        if (ended.Count == 0 && due.Count > 0)
        {
            // Memory first: the kernel kills whom it likes when it runs out.
            ended = await RelieveAsync(due.MinBy(t => t.Signal)!, observed, cancellationToken);
        }

        // What they give back must count before the next one goes.
        for (var i = 0; i < EndChecks && !ended.All(p => hasEnded(p.Uid())); i++)
        {
            await Task.Delay(s_pause, time, cancellationToken);
        }
    }

    private async Task RoundAsync(CancellationToken cancellationToken)
    {
        try
        {
            await CheckAsync(cancellationToken);
        }
        catch (Exception e) when (e is CriException or IOException)
        {
            // Without the runtime no pod could be ended either.
            logger.LogWarning("Failed to check eviction thresholds: {Error}", e.Message);
        }
    }

    private async Task<IReadOnlyList<Pod>> EnforceLimitsAsync(IReadOnlyList<Pod> pods, CancellationToken cancellationToken)
    {
        if (!pods.Any(StorageLimits.IsLimited))
        {
            return [];
        }

        var over = _limits.Find(pods, await disk.MeasureAsync(cancellationToken), signals.ImagesApart);
        foreach (var (pod, message) in over)
        {
            Evict(pod, message, s_minimumGrace, isDisruption: false);
        }

        return [.. over.Select(o => o.Pod)];
    }

    private async Task<IReadOnlyList<Pod>> RelieveAsync(
        EvictionThreshold threshold, IReadOnlyDictionary<EvictionSignal, Observation> observed, CancellationToken cancellationToken)
    {
        var resource = EvictionTarget.ResourceOf(threshold.Signal);
        events.OfNode(options.NodeName, "Warning", "EvictionThresholdMet", $"Attempting to reclaim {resource}");
        if (threshold.Signal is not (EvictionSignal.MemoryAvailable or EvictionSignal.PidAvailable) && await ReclaimAsync(threshold, cancellationToken))
        {
            return [];
        }

        var (usage, details) = await UsageOfAsync(threshold.Signal, cancellationToken);
        var least = LeastWorthEvicting(threshold, observed[threshold.Signal]);
        var used = activePods().Select(p => (Pod: p, Amount: usage(p))).Where(p => p.Amount >= least).ToDictionary(p => p.Pod, p => p.Amount);
        if (_urgentAt.TryGetValue(threshold.Signal, out var killedAt) && time.GetElapsedTime(killedAt) < s_releaseTimeout)
        {
            return [];
        }

        if (EvictionTarget.Rank(used.Keys, p => used[p], resource) is not [var victim, ..])
        {
            logger.LogWarning("Node is low on {Resource} and there is no pod to evict", resource);
            return [];
        }

        var own = victim.TerminationGracePeriod();
        var allowed = threshold.IsHard ? TimeSpan.Zero : own < options.EvictionMaxPodGracePeriod ? own : options.EvictionMaxPodGracePeriod;
        var message = EvictionTarget.Explain(victim, threshold, observed[threshold.Signal], details(victim));
        s_evictions.Add(1, new KeyValuePair<string, object?>("eviction_signal", EvictionThreshold.NameOf(threshold.Signal)));
        Evict(victim, message, allowed > s_minimumGrace ? allowed : s_minimumGrace, isDisruption: true);
        return [victim];
    }

    /// <summary>
    /// A local volume keeps its data when its pod is evicted, and evicting every pod that has written next to nothing would not help.
    /// On a full disk any pod may go: the cause may write where nothing is counted, to a hostPath or a deleted file.
    /// </summary>
    private long LeastWorthEvicting(EvictionThreshold threshold, Observation left) =>
        threshold.Signal == EvictionSignal.NodeFsAvailable && signals.FreeDiskBytes >= DiskGuard.FullBytes / 2
            ? Math.Min(threshold.Value.Of(left.Capacity) / 4, SignificantBytes)
            : 0;

    /// <summary>Frees what nobody needs; true when no pod has to go any more.</summary>
    private async Task<bool> ReclaimAsync(EvictionThreshold threshold, CancellationToken cancellationToken)
    {
        if (!signals.ImagesApart || threshold.Signal is EvictionSignal.ImageFsAvailable or EvictionSignal.ImageFsInodesFree)
        {
            await reclaimer.ReclaimAsync(async () => !PressureTracker.IsPassed(threshold, await signals.ReadAsync(cancellationToken), withReclaim: true), cancellationToken);
        }

        if (threshold.Signal == EvictionSignal.NodeFsAvailable)
        {
            // Erasing the trash needs the API and can take minutes, while memory may run short too. It goes on beside the next rounds.
            _makingRoom = _makingRoom.IsCompleted ? reclaimer.MakeRoomAsync(cancellationToken) : _makingRoom;
            await _makingRoom.WaitAsync(s_period, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        for (var i = 0; i < ReclaimChecks; i++)
        {
            if (!PressureTracker.IsPassed(threshold, await signals.ReadAsync(cancellationToken), withReclaim: true))
            {
                return true;
            }

            // The runtime gives the room of removed containers back a moment later: nobody else must go for that.
            await Task.Delay(s_pause, time, cancellationToken);
        }

        return !PressureTracker.IsPassed(threshold, await signals.ReadAsync(cancellationToken), withReclaim: true);
    }

    /// <summary>How much of what is short a pod uses, and its containers as far as that is known.</summary>
    private async Task<(Func<Pod, long> Usage, Func<Pod, IEnumerable<(string, long)>> Containers)> UsageOfAsync(EvictionSignal signal, CancellationToken cancellationToken)
    {
        switch (signal)
        {
            case EvictionSignal.MemoryAvailable:
                return (p => cgroups.MemoryWorkingSet(p.Uid()) ?? 0, await signals.MemoryOfContainersAsync(cancellationToken));
            case EvictionSignal.PidAvailable:
                return (p => cgroups.Processes(p.Uid()) ?? 0, _ => []);
            default:
                var measure = await disk.MeasureNowAsync(time.GetUtcNow(), cancellationToken);
                return signal is EvictionSignal.NodeFsInodesFree or EvictionSignal.ImageFsInodesFree
                    ? (p => Counted(measure(p), signal).Files, _ => [])
                    : (p => Counted(measure(p), signal).Bytes, p => measure(p).Containers.Select(c => (c.Name, c.Layer.Bytes + c.Log.Bytes)));
        }
    }

    /// <summary>What a pod has on the disk that is short.</summary>
    private DiskAmount Counted(PodDisk used, EvictionSignal signal) =>
        !signals.ImagesApart ? used.Ephemeral + used.BeyondClaims
        : signal is EvictionSignal.ImageFsAvailable or EvictionSignal.ImageFsInodesFree ? used.Layers
        : used.OnNodeFs + used.BeyondClaims;

    private void Evict(Pod pod, string message, TimeSpan grace, bool isDisruption)
    {
        events.Event(pod, "Warning", "Evicted", message);
        logger.LogWarning("Evicting pod {Pod}: {Message}", pod.Describe(), message);
        evict(pod, grace, new WaitingReason("Evicted", message) { IsDisruption = isDisruption });
    }
}
