using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Kubelet.Admission;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Devices;
using Trireme.Kubelet.Draining;
using Trireme.Kubelet.Fencing;
using Trireme.Kubelet.Objects;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Probes;
using Trireme.Kubelet.Resizing;
using Trireme.Kubelet.Shutdown;
using Trireme.Kubelet.Status;
using Trireme.Kubelet.Volumes;
using Trireme.Primitives;

namespace Trireme.Kubelet.Workers;

/// <summary>
/// How a pod is brought to run, stopped, and cleaned away: the story of the kubelet. Each step reads what is and does what is missing, so that it
/// may be cut off anywhere (by a deletion, by the death of this process) and started over.
/// </summary>
internal sealed class PodSyncer(
    ICri cri,
    PodRuntime runtime,
    VolumeManager volumes,
    PodAdmission admission,
    PodResizes resizes,
    ContainerResizer resizer,
    ProbeManager probes,
    StatusManager statuses,
    ICgroupManager cgroups,
    IPodObjects objects,
    KubeletPaths paths,
    Func<IReadOnlyList<string>> hostIPs,
    Func<string?> networkNotReady,
    IEventRecorder events,
    TimeProvider time,
    ILogger<PodSyncer> logger) : IPodSyncer
{
    /// <summary>Init containers are short: their end is looked for more often than the runtime is relisted, at first.</summary>
    private static readonly TimeSpan s_initPeriod = TimeSpan.FromMilliseconds(400);

    private static readonly TimeSpan s_maxInitPeriod = TimeSpan.FromSeconds(10);

    /// <summary>What stands in the way of a resize goes without the kubelet being told.</summary>
    private static readonly TimeSpan s_resizePeriod = TimeSpan.FromSeconds(10);

    /// <summary>A permit wakes the pod at once; this only refreshes the reason for which it waits.</summary>
    private static readonly TimeSpan s_fencingPeriod = TimeSpan.FromSeconds(5);

    /// <summary>The PLEG wakes a pod whose containers change state, so a resync may use an earlier reading for this long.</summary>
    private static readonly TimeSpan s_maxReadingAge = TimeSpan.FromMinutes(15);

    /// <summary>Finding out that a pod need not drain takes less than this.</summary>
    private static readonly TimeSpan s_notableDrain = TimeSpan.FromMilliseconds(600);

    private static readonly Histogram<double> s_starts = Meters.Shared.CreateHistogram<double>("kubelet_pod_start_duration_seconds", "s", "Time from accepting a pod to the pod running.");

    private readonly ConcurrentDictionary<string, IReadOnlyDictionary<string, WaitingReason>> _waiting = new(StringComparer.Ordinal);
    private readonly TerminatingPods _terminating = new();
    private readonly ConcurrentDictionary<string, bool> _drained = new(StringComparer.Ordinal);

    // What the runtime last said of each pod whose last sync left nothing to do.
    private readonly ConcurrentDictionary<string, (PodRuntimeStatus Status, long ReadAt)> _settled = new(StringComparer.Ordinal);

    public DeviceHost? Devices { get; init; }

    public ConnectionDrain? Drain { get; init; }

    public PodSuspension? Suspension { get; set; }

    /// <summary>Whether the runtime has the pause image.</summary>
    public Func<bool> HasSandboxImage { get; set; } = () => true;

    private PodFailures Failures => field ??= new(paths, time);

    public Task<SyncOutcome> SyncPodAsync(Pod pod, CancellationToken cancellationToken) => SyncAsync(pod, isResync: false, cancellationToken);

    public Task<SyncOutcome> ResyncPodAsync(Pod pod, CancellationToken cancellationToken) => SyncAsync(pod, isResync: true, cancellationToken);

    /// <summary>
    /// 1 read the runtime, 2 tell the probes, 3 set the status, and be done when the pod has ended or is not taken, 4 wait for the network, 5 set up
    /// volumes, 6 resize, start and stop containers, 7 set the status that came of it.
    /// </summary>
    private async Task<SyncOutcome> SyncAsync(Pod pod, bool isResync, CancellationToken cancellationToken)
    {
        // 1, 2, 3
        var isKnown = _settled.TryRemove(pod.Uid(), out var last) && isResync && time.GetElapsedTime(last.ReadAt) < s_maxReadingAge;
        var current = isKnown ? last.Status : await ReadAsync(pod, cancellationToken);
        if (await admission.JudgeAsync(pod, current.Sandboxes.Count > 0, cancellationToken) is { } reason)
        {
            events.Event(pod, "Warning", reason.Reason, reason.Message);
        }

        var failure = Refusal(pod) ?? Failures.Find(pod) ?? DeadlineFailure(pod, statuses.Get(pod.Uid())?.StartTime ?? pod.Status?.StartTime, out _);
        if (failure is null)
        {
            // From here on it is the pod as this node has taken it, not as it may wish to be by now.
            pod = resizes.Allocate(pod);
        }

        var status = SetStatus(pod, current, failure, couldHaveRunning: true);
        if (failure is not null || status.Phase is PodPhase.Failed or PodPhase.Succeeded || HasEnded(pod, current))
        {
            return new SyncOutcome(IsTerminal: true);
        }

        if (Suspension?.GraceOf(pod) is { } graceLeft)
        {
            return await SuspendAsync(pod, current, status, graceLeft, cancellationToken);
        }

        if (volumes.LostOf(pod.Uid()) is [var first, ..] lost)
        {
            // The pod may have work or other volumes to save. But the clean exit of one that runs to completion would count as success.
            var mustStopNow = lost.Exists(volume => volume.MayBeFenced) || WorkloadPolicy.Of(pod).RunsToCompletion;
            events.Event(pod, "Warning", "VolumeFailed", $"Volume {first.Name} {first.Symptom}: stopping the pod's containers to mount it again");
            statuses.Set(pod, PodStatusGenerator.AsUnready(status, time.GetUtcNow()));
            var stopping = runtime.KillPodAsync(pod, current, mustStopNow ? TimeSpan.Zero : pod.TerminationGracePeriod(), cancellationToken);
            await Task.WhenAll(stopping, volumes.RenewTokensUntilAsync(pod, stopping));
            try
            {
                await volumes.ReleaseLostAsync(pod.Uid(), cancellationToken);
                return new SyncOutcome(false, s_initPeriod);
            }
            catch (Exception e) when (e is VolumeException or IOException)
            {
                events.Event(pod, "Warning", "FailedUnmount", e.Message);
                return new SyncOutcome(false, Failed: true);
            }
        }

        // 4
        if (pod.Spec?.HostNetwork != true && networkNotReady() is { } problem && current.Sandbox is null)
        {
            events.Event(pod, "Warning", "NetworkNotReady", $"network is not ready: {problem}");
            return new SyncOutcome(false, TimeSpan.FromSeconds(1));
        }

        // The runtime would try to pull it, and the failure would count against the node.
        if (current.Sandbox is null && !HasSandboxImage())
        {
            events.Event(pod, "Normal", "WaitingForRuntime", "Waiting for the container runtime to import the pause image");
            return new SyncOutcome(false, TimeSpan.FromSeconds(1));
        }

        // Before the volumes, because mounting one can write to it.
        if (!current.HasRunningContainers && runtime.CheckFencing(pod) is { } fenced)
        {
            _waiting[pod.Uid()] = pod.InitContainers().Concat(pod.Containers()).ToDictionary(c => c.Name!, _ => fenced);
            SetStatus(pod, current, null, couldHaveRunning: true);
            return new SyncOutcome(false, s_fencingPeriod);
        }

        if (!current.HasRunningContainers && _waiting.GetValueOrDefault(pod.Uid())?.Values.Any(w => w.Reason == FencedPods.WaitReason) == true)
        {
            _waiting.TryRemove(pod.Uid(), out _);
            status = SetStatus(pod, current, null, couldHaveRunning: true);
        }

        // Before the sandbox, because CNI plugins ask the pod resources API for its devices.
        if (Devices is not null && !await Devices.TryPrepareAsync(pod, current.SandboxReady, cancellationToken) && !current.SandboxReady)
        {
            return new SyncOutcome(false, Failed: true);
        }

        // 5
        MountedVolumes mounted;
        try
        {
            mounted = await volumes.MountAsync(WithStatus(pod, status), current.HasRunningContainers, cancellationToken);
            if (!current.HasRunningContainers && runtime.Fencing?.IsMarked(pod.Uid()) == true)
            {
                // If the permit lapsed while one volume was awaited, the guard has unmounted the others.
                if (runtime.CheckFencing(pod) is not null)
                {
                    return new SyncOutcome(false, s_fencingPeriod);
                }

                mounted = await volumes.MountAsync(WithStatus(pod, status), current.HasRunningContainers, cancellationToken);
            }
        }
        catch (VolumeException e)
        {
            events.Event(pod, "Warning", "FailedMount", e.Message);
            logger.LogInformation("Volumes of pod {Pod} are not ready: {Error}", pod.Describe(), e.Message);
            return new SyncOutcome(false, Failed: true);
        }

        foreach (var stale in mounted.Problems)
        {
            events.Event(pod, "Warning", "FailedMount", stale);
        }

        // 6
        if (RestartDecision.RestartsAll(pod, current) is { } cause)
        {
            if (await runtime.ResetAsync(pod, current, cause, cancellationToken) is { } wait)
            {
                Remember(pod.Uid(), new PodSyncResult(new Dictionary<string, WaitingReason> { [cause.Name] = wait.Reason }, [], wait.After, null));
                SetStatus(pod, current, null, couldHaveRunning: true);
                return new SyncOutcome(false, wait.After);
            }

            var reset = PodStatusGenerator.AfterReset(status, time.GetUtcNow());
            TerminationMetrics.Record(status, reset);
            status = reset;
            statuses.Set(pod, status);
            _waiting.TryRemove(pod.Uid(), out _);
            current = await ReadAsync(pod, cancellationToken);
        }

        var isResized = resizes.IsInProgress(pod.Uid());
        var resizeError = await resizer.ApplyAsync(pod, current, isResized, cancellationToken);
        var result = await runtime.SyncPodAsync(WithStatus(pod, status), current, mounted.Places, cancellationToken);
        Remember(pod.Uid(), result);
        if (isResized && resizeError is null)
        {
            resizer.Finish(pod);
        }

        // 7
        var wasIdle = !isResized && resizeError is null && result is { Started.Count: 0, Waiting.Count: 0, SandboxError: null };
        if (!isKnown || !wasIdle)
        {
            current = await ReadAsync(pod, cancellationToken);
            last = (current, time.GetTimestamp());
        }

        resizes.Observe(pod, current, resizeError);
        status = SetStatus(pod, current, null, couldHaveRunning: true);
        if (result.SandboxError is not null)
        {
            return new SyncOutcome(false, Failed: true);
        }

        DeadlineFailure(pod, status.StartTime, out var untilDeadline);
        var retry = Earlier(Earlier(result.RetryAfter, untilDeadline), resizes.IsInProgress(pod.Uid()) ? s_resizePeriod : null);
        var inInit = pod.InitContainers().Count > 0 && !PodActions.HasInitialized(pod, current) && result.Waiting.Count == 0;
        if (wasIdle && !inInit && retry is null && current.SandboxReady && status.Phase == PodPhase.Running)
        {
            _settled[pod.Uid()] = last;
        }

        return new SyncOutcome(status.Phase is PodPhase.Failed or PodPhase.Succeeded, inInit ? Earlier(retry, InitPeriod(pod, current)) : retry);
    }

    private async Task<SyncOutcome> SuspendAsync(Pod pod, PodRuntimeStatus current, PodStatus status, TimeSpan grace, CancellationToken cancellationToken)
    {
        if (current.HasRunningContainers)
        {
            events.Event(pod, "Normal", "ClusterShutdown", "Stopping the pod, because the cluster is shutting down");
            if (pod.RestartPolicyOrDefault() != RestartPolicy.Always)
            {
                // A clean exit on SIGTERM would count as the success of its work.
                Suspension!.Fail(pod, grace);
                return new SyncOutcome(false);
            }

            statuses.Set(pod, PodStatusGenerator.AsUnready(status, time.GetUtcNow()));
            await runtime.KillPodAsync(pod, current, grace, cancellationToken);
            var stopped = await ReadAsync(pod, cancellationToken);
            SetStatus(pod, stopped, null, couldHaveRunning: true);
            Suspension!.ObserveStop(pod, grace, current, stopped);
        }

        try
        {
            await volumes.SuspendAsync(pod, cancellationToken);
            Suspension!.MarkStopped(pod);
            return new SyncOutcome(false);
        }
        catch (Exception e) when (e is VolumeException or IOException)
        {
            events.Event(pod, "Warning", "FailedUnmount", e.Message);
            return new SyncOutcome(false, TimeSpan.FromSeconds(1));
        }
    }

    /// <summary>1 show that the pod goes, 2 stop its containers, 3 make sure that none runs, 4 show their end.</summary>
    public async Task SyncTerminatingPodAsync(Pod pod, TimeSpan grace, WaitingReason? failure, CancellationToken cancellationToken)
    {
        _settled.TryRemove(pod.Uid(), out _);
        pod = resizes.AllocatedOf(pod);
        probes.StopLivenessAndStartup(pod.Uid());
        var current = await ReadAsync(pod, cancellationToken, isTerminating: true);
        if (failure is { } cause && current.HasRunningContainers)
        {
            await Failures.RecordAsync(pod, cause);
        }

        failure ??= Failures.Find(pod);
        failure ??= pod.Metadata.DeletionTimestamp is null ? Refusal(pod) ?? DeadlineFailure(pod, statuses.Get(pod.Uid())?.StartTime ?? pod.Status?.StartTime, out _) : null;
        if (pod.Spec is not null)
        {
            SetStatus(pod, current, failure, couldHaveRunning: true);
        }

        var stopping = DrainAndKillAsync(pod, current, grace, mayDrain: failure is null, cancellationToken);
        await (pod.Spec is not null && current.HasRunningContainers
            ? Task.WhenAll(
                _terminating.FollowAsync(pod.Uid(), stopping, () => RefreshTerminatingAsync(pod, failure, cancellationToken)),
                volumes.RenewTokensUntilAsync(pod, stopping))
            : stopping);
        var before = current;
        current = await PodRuntimeStatus.ReadAsync(cri, pod.Uid(), cancellationToken);
        Suspension?.ObserveStop(pod, grace, before, current);
        if (current.HasRunningContainers)
        {
            throw new InvalidOperationException(
                $"Containers are still running after the pod was stopped: {string.Join(", ", current.Containers.Where(c => c.IsRunning).Select(c => c.Name))}");
        }

        _waiting.TryRemove(pod.Uid(), out _);
        resizes.Forget(pod.Uid());
        try
        {
            await (Devices?.ReleaseAsync(pod, cancellationToken) ?? Task.CompletedTask);
        }
        finally
        {
            if (pod.Spec is not null)
            {
                SetStatus(pod, current, failure, couldHaveRunning: false);
            }
        }

        resizes.Retry();
    }

    public void OnTerminatingPodChanged(string podUid) => _terminating.Notify(podUid);

    /// <summary>1 volumes, 2 containers and logs of a deleted pod, 3 cgroups, 4 let the API forget a deleted pod.</summary>
    public async Task SyncTerminatedPodAsync(Pod pod, bool removed, CancellationToken cancellationToken)
    {
        var uid = pod.Uid();
        try
        {
            await volumes.TearDownAsync(uid, wholePod: removed, cancellationToken);
        }
        catch (VolumeException e) when (pod.Spec is not null)
        {
            events.Event(pod, "Warning", "FailedUnmount", e.Message);
            throw;
        }

        var current = await PodRuntimeStatus.ReadAsync(cri, uid, cancellationToken);
        if (removed)
        {
            foreach (var sandbox in current.Sandboxes)
            {
                await cri.RemovePodSandboxAsync(sandbox.Id, cancellationToken);
            }

            foreach (var container in current.Containers)
            {
                await cri.RemoveContainerAsync(container.Id, cancellationToken);
            }

            RemoveLogs(pod);
        }

        if (!cgroups.TryRemovePod(uid))
        {
            throw new InvalidOperationException("Cgroup of the pod is still in use");
        }

        probes.Remove(uid, current.Containers.Select(c => c.Id));
        runtime.Forget(uid);
        admission.Forget(uid);
        resizes.Forget(uid);
        resizes.Retry();
        _waiting.TryRemove(uid, out _);
        _drained.TryRemove(uid, out _);
        if (removed)
        {
            objects.Release(uid);
            if (pod.Metadata.DeletionTimestamp is not null)
            {
                statuses.SetTerminated(pod);
            }
        }
    }

    /// <summary>The longer an init container has run already, the less often it is looked at.</summary>
    private TimeSpan InitPeriod(Pod pod, PodRuntimeStatus current)
    {
        var started = pod.InitContainers().Select(c => current.Active(c.Name!)).Where(c => c is { IsRunning: true }).Max(c => c!.StartedAt as DateTimeOffset?);
        var period = (time.GetUtcNow() - (started ?? time.GetUtcNow())) / 5;
        return period < s_initPeriod ? s_initPeriod : period < s_maxInitPeriod ? period : s_maxInitPeriod;
    }

    private static TimeSpan? Earlier(TimeSpan? a, TimeSpan? b) => a is null ? b : b is null ? a : a < b ? a : b;

    private static Pod WithStatus(Pod pod, PodStatus status) => new() { Metadata = pod.Metadata, Spec = pod.Spec, Status = status };

    /// <summary>Whether no container will be started again, although some may still run (sidecars of a finished pod).</summary>
    private static bool HasEnded(Pod pod, PodRuntimeStatus current) =>
        pod.Containers().All(c => current.Latest(c.Name!) is { HasExited: true } last && !RestartDecision.ShouldStart(pod, c, last));

    private async Task<PodRuntimeStatus> ReadAsync(Pod pod, CancellationToken cancellationToken, bool isTerminating = false)
    {
        var current = await PodRuntimeStatus.ReadAsync(cri, pod.Uid(), cancellationToken);
        var hostIP = hostIPs().FirstOrDefault();
        var ip = pod.Spec?.HostNetwork == true ? hostIP : PodRuntimeStatus.InOrderOf(current.IPs, hostIP).FirstOrDefault();
        probes.Observe(pod, current, ip ?? "", isTerminating);
        return current;
    }

    private async Task DrainAndKillAsync(Pod pod, PodRuntimeStatus current, TimeSpan grace, bool mayDrain, CancellationToken cancellationToken)
    {
        // Only once: a second attempt follows a shortened grace period or a failure to stop.
        if (Drain is not null && mayDrain && current.HasRunningContainers && _drained.TryAdd(pod.Uid(), true))
        {
            // A readiness probe would look like a client.
            var draining = Drain.WaitAsync(pod, grace, cancellationToken);
            await probes.PauseAsync(pod.Uid(), draining);
            if (await draining is var waited && waited >= s_notableDrain)
            {
                events.Event(pod, "Normal", "ConnectionsDrained", FormattableString.Invariant(
                    $"Delayed SIGTERM by {waited.TotalSeconds:0.#} s to drain connections; the grace period of {grace.TotalSeconds:0} s starts now"));
            }
        }

        await runtime.KillPodAsync(pod, current, grace, cancellationToken);
    }

    private async Task RefreshTerminatingAsync(Pod pod, WaitingReason? failure, CancellationToken cancellationToken)
    {
        try
        {
            // The final status waits until the sandbox has stopped too.
            if (await ReadAsync(pod, cancellationToken, isTerminating: true) is { HasRunningContainers: true } current)
            {
                SetStatus(pod, current, failure, couldHaveRunning: true);
            }
        }
        catch (CriException e)
        {
            logger.LogDebug("Failed to read the status of terminating pod {Pod}: {Error}", pod.Describe(), e.Message);
        }
    }

    private PodStatus SetStatus(Pod pod, PodRuntimeStatus current, WaitingReason? failure, bool couldHaveRunning)
    {
        var before = statuses.Get(pod.Uid()) ?? pod.Status;
        var input = new PodStatusInput(
            current,
            before,
            _waiting.GetValueOrDefault(pod.Uid()) ?? new Dictionary<string, WaitingReason>(),
            probes,
            hostIPs(),
            new TerminationMessages(paths, pod.Uid()).Of,
            time.GetUtcNow())
        {
            Failure = failure,
            ResizeConditions = resizes.ConditionsOf(pod.Uid()),
            CouldHaveRunningContainers = couldHaveRunning,
        };
        var status = PodStatusGenerator.Generate(pod, input);
        if (status.Phase == PodPhase.Running && before is { Phase: PodPhase.Pending, StartTime: { } taken })
        {
            s_starts.Record((time.GetUtcNow() - taken).TotalSeconds);
        }

        TerminationMetrics.Record(before, status);
        statuses.Set(pod, Devices?.Report(pod, status, before) ?? status);
        return status;
    }

    private void Remember(string uid, PodSyncResult result)
    {
        // Reasons of containers that this sync did not come to stay as they were.
        var reasons = new Dictionary<string, WaitingReason>(_waiting.GetValueOrDefault(uid) ?? new Dictionary<string, WaitingReason>());
        foreach (var name in result.Started)
        {
            reasons.Remove(name);
        }

        foreach (var (name, reason) in result.Waiting)
        {
            reasons[name] = reason;
        }

        _waiting[uid] = reasons;
    }

    /// <summary>Why this node does not run the pod at all; null when it does.</summary>
    private WaitingReason? Refusal(Pod pod) =>
        admission.RefusalOf(pod.Uid()) is { } refusal ? refusal with { Message = "Pod was rejected: " + refusal.Message } : null;

    private WaitingReason? DeadlineFailure(Pod pod, DateTimeOffset? started, out TimeSpan? left)
    {
        left = null;
        if (pod.Spec?.ActiveDeadlineSeconds is not { } seconds || started is null)
        {
            return null;
        }

        left = started.Value + TimeSpan.FromSeconds(seconds) - time.GetUtcNow();
        return left > TimeSpan.Zero
            ? null
            : new WaitingReason("DeadlineExceeded", "Pod was active on the node longer than the specified deadline");
    }

    private void RemoveLogs(Pod pod)
    {
        try
        {
            // By uid: of a pod that left no more than its directories the name is not known.
            foreach (var directory in Directory.EnumerateDirectories(paths.PodLogs, "*_" + pod.Uid()))
            {
                Removal.TryRemove(directory);
            }
        }
        catch (IOException e)
        {
            logger.LogDebug("Failed to remove the logs of pod {Pod}: {Error}", pod.Describe(), e.Message);
        }
    }
}
