using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Cgroups;
using Trireme.Primitives;

namespace Trireme.Kubelet.Fencing;

/// <summary>Stops the pods on replicated volumes of a cut-off node, before the cluster can start them elsewhere.</summary>
/// <remarks>
/// A pod moves only after its node has been silent for 9 s and Ceph's quorum has fenced its volumes. So a node that has
/// been silent for 7 s and cannot reach that quorum freezes the pod, whose volumes are blocked by then anyway. It cannot
/// know whether the others are alive, so it kills the pod only on evidence of a move. A node that
/// still reaches Ceph stops nothing: its pods outlive the control plane.
/// </remarks>
internal sealed class IsolatedPods(
    string nodeName,
    IsolationView view,
    CgroupManager cgroups,
    CheckpointStore memory,
    IApiClient client,
    IEventRecorder events,
    TimeProvider time,
    ILogger logger
)
{
    private const string Folder = "isolated-pods";

    private static readonly TimeSpan s_silence = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan s_readTimeout = TimeSpan.FromSeconds(2);

    // Long enough for the storage agent's probes to find out that a volume was fenced.
    private static readonly TimeSpan s_volumeCheck = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<string, Hold> _held = new(StringComparer.Ordinal);
    private long _cutOffAt = time.GetTimestamp();

    private enum Fate
    {
        Unknown,
        Stays,
        Moved,
    }

    /// <summary>Keeps the probes of the pod with a UID from running until a task ends.</summary>
    public required Func<string, Task, Task> PauseProbes { get; init; }

    /// <summary>Called with the UID of a pod that may run again.</summary>
    public required Action<string> Wake { get; init; }

    /// <summary>Why no container of the pod may start now; null when it may.</summary>
    public FencingWait? Check(Pod pod) =>
        _held.ContainsKey(pod.Uid())
            ? new("Normal", "The node was cut off, and the pod may be running elsewhere")
            : null;

    /// <summary>Takes over the pods that an earlier kubelet froze.</summary>
    public void Recover()
    {
        foreach (var uid in memory.List(Folder))
        {
            Take(uid);
        }
    }

    public Task RunAsync(CancellationToken cancellationToken) =>
        Loops.EveryAsync(TimeSpan.FromSeconds(1), time, StepAsync, cancellationToken);

    internal async Task StepAsync(CancellationToken cancellationToken)
    {
        var isSilent = view.Silence() >= s_silence;
        if (isSilent && view.IsCutOffFromCeph())
        {
            _cutOffAt = time.GetTimestamp();
            FreezeDuePods();
        }

        if (view.CannotStopPods())
        {
            KillEvacuatedPods();
        }

        await Task.WhenAll(_held.Select(held => FollowAsync(held.Key, held.Value, isSilent, cancellationToken)));
    }

    private void FreezeDuePods()
    {
        foreach (var (uid, volumes) in view.VolumeUsers().Where(user => !_held.ContainsKey(user.Key)))
        {
            if (view.FindPod(uid) is { } pod && view.Silence() - s_silence >= TimeUntilMoved(pod, volumes))
            {
                _ = memory.TrySave(Path.Combine(Folder, uid), []);
                Freeze(uid, Take(uid));
                logger.LogWarning("Froze pod {Pod}: the node is cut off from the API and Ceph", pod.Describe());
            }
        }
    }

    // The cluster fences their volumes without waiting for a runtime that may never answer.
    private void KillEvacuatedPods()
    {
        foreach (var (uid, volumes) in view.VolumeUsers())
        {
            var isEvacuated = view.FindPod(uid) is { } pod
                ? !pod.IsActive()
                    && pod.Condition(PodConditionType.DisruptionTarget)?.Reason == "NodeUnhealthy"
                    && TimeUntilMoved(pod, volumes) is not null
                : view.HasListedPods();
            if (isEvacuated)
            {
                Kill(uid);
            }
        }
    }

    /// <returns>From the node's taint until the pod's volumes are fenced; null if that does not replace the pod.</returns>
    private TimeSpan? TimeUntilMoved(Pod pod, int replicatedVolumes)
    {
        var policy = WorkloadPolicy.Of(pod, view.FindNamespace(pod.Namespace()));
        var moves =
            FailoverSwitch.VolumeFailover.IsOn(view.FindNamespace(FailoverSwitches.NamespaceName))
            && policy is { IsReplaced: true, StateBeyondClaims: null }
            && replicatedVolumes >= VolumeClaims.NamesOf(pod).Distinct().Count();
        if (!moves)
        {
            return null;
        }

        var waits =
            policy.WhyWaitsForNode(claimsCanMove: true) is not null || PodFailover.HasOwnToleration(null, pod.Spec);
        return waits && pod.IsActive() ? PodFailover.ToleratedTime(pod.Spec) : TimeSpan.Zero;
    }

    private async Task FollowAsync(string uid, Hold hold, bool isSilent, CancellationToken cancellationToken)
    {
        var pod = view.FindPod(uid);
        hold.Pod = pod ?? hold.Pod;
        var fate = Fate.Unknown;
        if (pod is null && view.HasListedPods())
        {
            fate = Fate.Moved;
        }
        else if (pod is not null && !isSilent)
        {
            fate = await ReadFateAsync(pod, cancellationToken);
        }

        hold.IsKilled |= fate == Fate.Moved || view.HasLostVolume(uid);
        Freeze(uid, hold);

        // Without an API, Ceph is the witness: it has fenced the volumes of a pod that moved, and refuses a new mount.
        var showsFencing = FailoverSwitch.VolumeRemounts.IsOn(view.FindNamespace(FailoverSwitches.NamespaceName));
        var isBackWithoutApi = isSilent && showsFencing && time.GetElapsedTime(_cutOffAt) > s_volumeCheck;

        // The worker of a moved pod would start it again until it has heard of the deletion.
        if (fate == Fate.Moved ? pod?.IsActive() != true : fate == Fate.Stays || isBackWithoutApi)
        {
            Release(uid, hold);
            Report(hold);
        }
    }

    // Only now, because an event that is recorded without an API is dropped.
    private void Report(Hold hold)
    {
        if (hold.Pod is not { } pod)
        {
            return;
        }

        var seconds = (long)time.GetElapsedTime(hold.Since).TotalSeconds;
        var cause = $"Node {nodeName} froze the pod {seconds} s ago, when it was cut off from the API and Ceph";
        if (hold.IsKilled)
        {
            events.Event(pod, "Warning", "StoppedForFailover", $"{cause}, and has killed it since");
        }
        else
        {
            events.Event(pod, "Normal", "ResumedAfterIsolation", $"{cause}. It was not moved, and continues");
        }
    }

    private async Task<Fate> ReadFateAsync(Pod pod, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(s_readTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            // The Node comes first: once it is no longer marked as silent, no further eviction begins.
            var node = await client.Confirmed().FindAsync<Node>(null, nodeName, either.Token);
            var stored = await client.Confirmed().FindAsync<Pod>(pod.Namespace(), pod.Name(), either.Token);
            if (stored?.Uid() != pod.Uid() || !stored.IsActive())
            {
                return Fate.Moved;
            }

            return node?.Readiness() is "True" or "False" ? Fate.Stays : Fate.Unknown;
        }
        catch (Exception error) when (error is OperationCanceledException || ExpectedFailure.Is(error))
        {
            cancellationToken.ThrowIfCancellationRequested();
            return Fate.Unknown;
        }
    }

    private Hold Take(string uid)
    {
        var hold = _held[uid] = new Hold(time.GetTimestamp());
        _ = PauseProbes(uid, hold.Ended.Task);
        return hold;
    }

    // Repeated in each step, because the end of a backup thaws its pods. A pod that cannot be frozen is killed.
    private void Freeze(string uid, Hold hold)
    {
        hold.IsKilled = hold.IsKilled || cgroups.Find(uid)?.TrySetFrozen(true) == false;
        if (hold.IsKilled)
        {
            Kill(uid);
        }
    }

    private void Kill(string uid)
    {
        if (cgroups.Find(uid) is { } cgroup)
        {
            // On cgroup v1 the signal takes effect only at the thaw, but before the process runs any of its code.
            cgroups.Kill(cgroup);
            cgroup.TrySetFrozen(false);
        }
    }

    private void Release(string uid, Hold hold)
    {
        cgroups.Find(uid)?.TrySetFrozen(false);
        memory.Delete(Path.Combine(Folder, uid));
        _held.TryRemove(uid, out _);
        hold.Ended.SetResult();
        Wake(uid);
    }

    private sealed record Hold(long Since)
    {
        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Pod? Pod { get; set; }

        public bool IsKilled { get; set; }
    }
}
