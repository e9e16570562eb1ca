using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Fencing;
using Trireme.Kubelet.Images;
using Trireme.Kubelet.Logs;
using Trireme.Kubelet.Probes;
using Trireme.Kubelet.Variables;
using Trireme.Primitives;

namespace Trireme.Kubelet.Containers;

/// <summary>Why a container is not running though it should, shown as its waiting state; or why its kubelet ends a whole pod.</summary>
/// <param name="Reason">For example <c>CrashLoopBackOff</c>.</param>
/// <param name="Message">For people.</param>
public readonly record struct WaitingReason(string Reason, string Message)
{
    /// <summary>Whether the pod goes for the node's sake and not for what it did: told by the condition DisruptionTarget (KEP-3329).</summary>
    public bool IsDisruption { get; init; }
}

/// <summary>What a sync of a pod's containers did.</summary>
/// <param name="Waiting">Containers that could not be started, by name.</param>
/// <param name="Started">Names of containers that were started.</param>
/// <param name="RetryAfter">When something that was put off is due; null when nothing was.</param>
/// <param name="SandboxError">Why there is no sandbox; null when there is one.</param>
internal sealed record PodSyncResult(
    IReadOnlyDictionary<string, WaitingReason> Waiting, IReadOnlyList<string> Started, TimeSpan? RetryAfter, string? SandboxError);

/// <summary>Makes the runtime have what a pod wants: does what <see cref="PodActions"/> decided. Upstream: kuberuntime.</summary>
/// <remarks>
/// Called for one pod by that pod's worker only, for different pods at the same time. It keeps no state but back-off: everything else is read
/// from the runtime at each sync, so that a death between any two calls is repaired by the next sync.
/// </remarks>
internal sealed class PodRuntime(
    ICri cri,
    RuntimeConfigFactory configs,
    ImageManager images,
    LifecycleHooks hooks,
    IProbeResults probes,
    ICgroupManager cgroups,
    UserNamespaces users,
    LogLinks logs,
    IEventRecorder events,
    IRuntimeClasses runtimeClasses,
    TimeProvider time,
    ILogger<PodRuntime> logger)
{
    /// <summary>What a container waits for mostly comes without the kubelet being told.</summary>
    private static readonly TimeSpan s_retryPeriod = TimeSpan.FromSeconds(10);

    private readonly CrashLoopBackOff _backOff = new(time);

    private readonly ImageVolumes _imageVolumes = new(cri, images);

    private readonly RuntimeSupport _support = new(cri, runtimeClasses);

    private readonly ContainerStopper _stopper = new(cri, hooks, events, time, logger);

    /// <summary>Holds back the containers of self-fenced pods; null for none.</summary>
    public FencedPods? Fencing { get; init; }

    /// <summary>Holds back the containers of pods that may have failed over; null for none.</summary>
    public IsolatedPods? Isolation { get; set; }

    /// <summary>Why self-fencing forbids starting a container of the pod now; null when it does not.</summary>
    public WaitingReason? CheckFencing(Pod pod)
    {
        if ((Isolation?.Check(pod) ?? Fencing?.Check(pod)) is not { } wait)
        {
            return null;
        }

        events.Event(pod, wait.EventType, FencedPods.WaitReason, wait.Message);
        return new WaitingReason(FencedPods.WaitReason, wait.Message);
    }

    /// <param name="pod">The pod as it should be, addresses in its status when it has any.</param>
    /// <param name="runtime">The pod as the runtime has it.</param>
    /// <param name="volumes">Where its volumes lie.</param>
    /// <param name="cancellationToken">Cancelled when the pod shall terminate: a pull or a hook is given up then.</param>
    public async Task<PodSyncResult> SyncPodAsync(
        Pod pod, PodRuntimeStatus runtime, IReadOnlyDictionary<string, string> volumes, CancellationToken cancellationToken)
    {
        // A process that died while it started a container has left something.
        await configs.ReleaseAsync(pod.Uid());
        var actions = PodActions.Compute(pod, runtime, probes);
        var waiting = new Dictionary<string, WaitingReason>(StringComparer.Ordinal);
        var started = new List<string>();

        // 1. Stop what has to go.
        if (actions.KillPod)
        {
            await KillPodAsync(pod, runtime, pod.TerminationGracePeriod(), cancellationToken);
            if (!actions.CreateSandbox)
            {
                return new PodSyncResult(waiting, started, null, null);
            }
        }
        else
        {
            await Task.WhenAll(actions.ContainersToKill.Select(kill =>
                _stopper.StopAsync(pod, kill.Container, kill.Running, kill.Message, GraceOf(pod, kill), Task.CompletedTask, cancellationToken)));
        }

        // 2. A sandbox to live in.
        var attempt = actions.CreateSandbox ? actions.Attempt : runtime.Sandbox?.Metadata?.Attempt ?? 0;
        var sandboxConfig = configs.Sandbox(pod, attempt);
        var sandboxId = runtime.Sandbox?.Id ?? "";
        var ips = runtime.IPs;
        if (actions.CreateSandbox)
        {
            try
            {
                (sandboxId, ips) = await CreateSandboxAsync(pod, sandboxConfig, cancellationToken);
            }
            catch (Exception e) when (e is CriException or ContainerConfigException or IOException or ApiException or ApiUnavailableException)
            {
                events.Event(pod, "Warning", "FailedCreatePodSandBox", $"Failed to create pod sandbox: {e.Message}");
                return new PodSyncResult(waiting, started, null, e.Message);
            }
        }

        // 3. Containers, one after the other as the pod lists them: a postStart hook may hold back the next.
        TimeSpan? retry = null;
        var placed = WithAddresses(pod, PodRuntimeStatus.InOrderOf(ips, pod.Status?.HostIP));
        foreach (var container in actions.EphemeralContainersToStart.Concat(actions.InitContainersToStart).Concat(actions.ContainersToStart))
        {
            var failedProbe = actions.ContainersToKill.Any(kill =>
                kill.Container.Name == container.Name && kill.Reason is ContainerKillReason.LivenessProbe or ContainerKillReason.StartupProbe);
            var outcome = await StartAsync(placed, container, failedProbe, runtime, sandboxId, sandboxConfig, volumes, cancellationToken);
            if (outcome.Waiting is { } reason)
            {
                waiting[container.Name!] = reason;
                retry = Earlier(retry, outcome.RetryAfter);
            }
            else
            {
                started.Add(container.Name!);
            }
        }

        return new PodSyncResult(waiting, started, retry, null);
    }

    /// <summary>
    /// Stops all containers, sidecars after the others and in reverse order, then the sandbox. Returns when nothing of the pod runs any more.
    /// </summary>
    /// <param name="pod">The pod; one that only the runtime knows has a name and uid and no spec.</param>
    /// <param name="runtime">The pod at the runtime.</param>
    /// <param name="grace">Time for all of it together.</param>
    /// <param name="cancellationToken">Cancelled when the grace was shortened: call again with the new one.</param>
    public async Task KillPodAsync(Pod pod, PodRuntimeStatus runtime, TimeSpan grace, CancellationToken cancellationToken)
    {
        await _stopper.StopAllAsync(pod, runtime, grace, cancellationToken);
        foreach (var sandbox in runtime.Sandboxes)
        {
            await cri.StopPodSandboxAsync(sandbox.Id, cancellationToken);
        }
    }

    /// <summary>Takes away all containers of a pod, so that it begins anew in its sandbox, with its address and volumes (KEP-5532).</summary>
    /// <param name="pod">The pod.</param>
    /// <param name="runtime">The pod at the runtime.</param>
    /// <param name="cause">The container whose exit asks for it. It goes last: as long as it is there, this is to be done.</param>
    /// <param name="cancellationToken">Cancelled when the pod shall terminate.</param>
    /// <returns>Null when it was done. Else why and how long that has to wait.</returns>
    public async Task<(WaitingReason Reason, TimeSpan After)?> ResetAsync(Pod pod, PodRuntimeStatus runtime, RuntimeContainer cause, CancellationToken cancellationToken)
    {
        var key = $"{pod.Uid()}/{cause.Name}/all";
        if (BackOff(pod, cause.Name, key, cause.FinishedAt) is { } wait)
        {
            return wait;
        }

        // Without hooks: it may be that nothing in the pod works any more.
        await Task.WhenAll(runtime.Containers.Where(c => c.IsRunning).Select(c =>
            _stopper.StopAsync(pod, null, c, $"Stopping container {c.Name}", pod.TerminationGracePeriod(), Task.CompletedTask, cancellationToken)));
        var ephemeral = (pod.Spec?.EphemeralContainers ?? []).Select(c => c.Name).ToHashSet(StringComparer.Ordinal);
        foreach (var container in runtime.Containers.Where(c => !ephemeral.Contains(c.Name)).OrderBy(c => c.Id == cause.Id))
        {
            await cri.RemoveContainerAsync(container.Id, cancellationToken);
        }

        _backOff.Next(key, cause.FinishedAt);
        return null;
    }

    /// <summary>Forgets the back-off of a pod that has ended, and takes back its user ids.</summary>
    public void Forget(string podUid)
    {
        _backOff.ForgetPrefix(podUid + "/");
        images.Forget(podUid);
        users.Release(podUid);
    }

    private static TimeSpan GraceOf(Pod pod, ContainerToKill kill)
    {
        var own = kill.Reason switch
        {
            ContainerKillReason.LivenessProbe => kill.Container.LivenessProbe?.TerminationGracePeriodSeconds,
            ContainerKillReason.StartupProbe => kill.Container.StartupProbe?.TerminationGracePeriodSeconds,
            _ => null,
        };
        return own is { } seconds ? PodExtensions.Grace(seconds) : pod.TerminationGracePeriod();
    }

    private static TimeSpan? Earlier(TimeSpan? a, TimeSpan? b) => a is null ? b : b is null ? a : a < b ? a : b;

    /// <summary>Why and how long something that ended has to wait for its restart; null when it has waited enough.</summary>
    private (WaitingReason Reason, TimeSpan After)? BackOff(Pod pod, string container, string key, DateTimeOffset ended)
    {
        var remaining = _backOff.Remaining(key, ended);
        if (remaining <= TimeSpan.Zero)
        {
            return null;
        }

        var name = $"{pod.Name()}_{pod.Namespace()}({pod.Uid()})";
        events.Event(pod, "Warning", "BackOff", $"Back-off restarting failed container {container} in pod {name}", PathOf(pod, container));
        return (new WaitingReason("CrashLoopBackOff", $"back-off {Seconds(_backOff.Current(key))} restarting failed container={container} pod={name}"), remaining);
    }

    private static string PathOf(Pod pod, string container) =>
        pod.Spec?.EphemeralContainers?.Exists(c => c.Name == container) == true ? $"spec.ephemeralContainers{{{container}}}" : $"spec.containers{{{container}}}";

    /// <summary>The container whose processes an ephemeral one shall see: its id, null when it names none, or its name when it is not there.</summary>
    private static bool TryFindTarget(Pod pod, Container container, PodRuntimeStatus runtime, out string? target)
    {
        target = pod.Spec?.EphemeralContainers?.Find(c => c.Name == container.Name)?.TargetContainerName;
        if (string.IsNullOrEmpty(target))
        {
            target = null;
            return true;
        }

        var found = runtime.Active(target);
        target = found?.Id ?? target;
        return found is not null;
    }

    private static Pod WithAddresses(Pod pod, IReadOnlyList<string> ips)
    {
        if (ips.Count == 0)
        {
            return pod;
        }

        // A shallow copy: only the addresses differ, and nobody changes the rest.
        var status = pod.Status;
        return new Pod
        {
            Metadata = pod.Metadata,
            Spec = pod.Spec,
            Status = new PodStatus
            {
                HostIP = status?.HostIP,
                HostIPs = status?.HostIPs,
                PodIP = ips[0],
                PodIPs = [.. ips.Select(ip => new PodIP { Ip = ip })],
                InitContainerStatuses = status?.InitContainerStatuses,
                ContainerStatuses = status?.ContainerStatuses,
            },
        };
    }

    private async Task<(string Id, IReadOnlyList<string> IPs)> CreateSandboxAsync(
        Pod pod, Cri.V1.PodSandboxConfig config, CancellationToken cancellationToken)
    {
        var handler = await runtimeClasses.HandlerOfAsync(pod, cancellationToken);
        if (pod.Spec?.HostUsers == false)
        {
            // Running it as the machine's own root would give it more than its author, and who admitted it, believe that it has.
            if (!(await cri.StatusAsync(cancellationToken)).RuntimeHandlers.Any(h => h.Name == handler && h.Features?.UserNamespaces == true))
            {
                throw new ContainerConfigException(
                    $"can't set `spec.hostUsers: false`, {(handler.Length == 0 ? "runtime" : $"RuntimeClass handler \"{handler}\"")} does not support user namespaces");
            }

            config.Linux.SecurityContext.NamespaceOptions.UsernsOptions = users.Allocate(pod.Uid());
        }

        cgroups.EnsurePod(pod);
        Directory.CreateDirectory(config.LogDirectory);
        var id = await cri.RunPodSandboxAsync(config, handler, cancellationToken);
        logger.LogInformation("Pod {Pod} has sandbox {Sandbox}", pod.Describe(), id);
        var status = await cri.PodSandboxStatusAsync(id, cancellationToken);
        return (id, status is null ? [] : new PodRuntimeStatus(pod.Uid(), [status], []).IPs);
    }

    private async Task<(WaitingReason? Waiting, TimeSpan? RetryAfter)> StartAsync(
        Pod pod,
        Container container,
        bool failedProbe,
        PodRuntimeStatus runtime,
        string sandboxId,
        Cri.V1.PodSandboxConfig sandboxConfig,
        IReadOnlyDictionary<string, string> volumes,
        CancellationToken cancellationToken)
    {
        if (CheckFencing(pod) is { } fenced)
        {
            return (fenced, s_retryPeriod);
        }

        var latest = runtime.Latest(container.Name!);
        var key = $"{pod.Uid()}/{container.Name}/{ContainerHash.Of(container)}";
        var path = PathOf(pod, container.Name!);
        if (latest is not null && (latest.HasExited || failedProbe))
        {
            // One that was just killed still shows as running. The time that it ran counts towards its back-off.
            if (BackOff(pod, container.Name!, key, failedProbe ? latest.StartedAt : latest.FinishedAt) is { } wait)
            {
                return wait;
            }

            _backOff.Next(key, failedProbe ? time.GetUtcNow() : latest.FinishedAt);
        }

        var image = await images.EnsureAsync(pod, container, sandboxConfig, cancellationToken);
        if (image.Image is null)
        {
            return (new WaitingReason(image.Reason, image.Message), s_retryPeriod);
        }

        if (!TryFindTarget(pod, container, runtime, out var target))
        {
            var message = $"unable to find target container {target}";
            events.Event(pod, "Warning", "Failed", $"Error: {message}", path);
            return (new WaitingReason("CreateContainerConfigError", message), s_retryPeriod);
        }

        IReadOnlyDictionary<string, ImageVolume> imageVolumes;
        try
        {
            (imageVolumes, var missing) = await _imageVolumes.EnsureAsync(pod, container, image.Image, sandboxId, sandboxConfig, cancellationToken);
            if (missing is not null)
            {
                return (missing, s_retryPeriod);
            }
        }
        catch (CriException e)
        {
            events.Event(pod, "Warning", "Failed", $"Error: {e.Message}", path);
            return (new WaitingReason("CreateContainerError", e.Message), s_retryPeriod);
        }

        var attempt = latest is not null ? latest.RestartCount + 1
            : Math.Max(AttemptFromLogs(sandboxConfig.LogDirectory, container.Name!), AttemptAfterReset(pod, container.Name!));
        var parts = new ContainerParts(image.Image, attempt, volumes) { ImageVolumes = imageVolumes, Target = target };
        var waiting = await RunAsync(pod, container, parts, sandboxId, sandboxConfig, path, cancellationToken);
        return (waiting, waiting is null ? null : s_retryPeriod);
    }

    private async Task<WaitingReason?> RunAsync(
        Pod pod,
        Container container,
        ContainerParts parts,
        string sandboxId,
        Cri.V1.PodSandboxConfig sandboxConfig,
        string path,
        CancellationToken cancellationToken)
    {
        string id;
        try
        {
            (id, var waiting) = await CreateAndStartAsync(pod, container, parts, sandboxId, sandboxConfig, path, cancellationToken);
            if (waiting is not null)
            {
                return waiting;
            }
        }
        finally
        {
            await configs.ReleaseAsync(pod.Uid());
        }

        events.Event(pod, "Normal", "Started", $"Started container {container.Name}", path);
        logger.LogInformation("Started container {Container} of pod {Pod} with ID {Id}, attempt {Attempt}", container.Name, pod.Describe(), id, parts.Attempt);
        return await PostStartAsync(pod, container, id, path, cancellationToken);
    }

    private async Task<(string Id, WaitingReason? Waiting)> CreateAndStartAsync(
        Pod pod,
        Container container,
        ContainerParts parts,
        string sandboxId,
        Cri.V1.PodSandboxConfig sandboxConfig,
        string path,
        CancellationToken cancellationToken)
    {
        Cri.V1.ContainerConfig config;
        try
        {
            parts = await _support.ResolveAsync(pod, container, parts, cancellationToken);
            config = await configs.ContainerAsync(pod, container, parts, cancellationToken);
            Directory.CreateDirectory(Path.Combine(sandboxConfig.LogDirectory, container.Name!));
        }
        catch (Exception e) when (e is ContainerConfigException or ApiException or ApiUnavailableException or IOException)
        {
            events.Event(pod, "Warning", "Failed", $"Error: {e.Message}", path);
            return ("", new WaitingReason("CreateContainerConfigError", e.Message));
        }

        string id;
        try
        {
            id = await cri.CreateContainerAsync(sandboxId, config, sandboxConfig, cancellationToken);
        }
        catch (CriException e)
        {
            events.Event(pod, "Warning", "Failed", $"Error: {e.Message}", path);
            return ("", new WaitingReason("CreateContainerError", e.Message));
        }

        events.Event(pod, "Normal", "Created", $"Created container: {container.Name}", path);
        Failpoints.Reach(Moment.ContainerCreated, pod.Metadata.Namespace);

        // The permit may have expired during the pull. If it expires after this, the guard's PID limit fails the start.
        if (CheckFencing(pod) is { } fenced)
        {
            return (id, fenced);
        }

        try
        {
            // Never cancelled, also when the pod is deleted meanwhile: the runtime forgets the process of a start that was given up, and cannot remove the container.
            await cri.StartContainerAsync(id, CancellationToken.None);
            Failpoints.Reach(Moment.ContainerStarted, pod.Metadata.Namespace);
        }
        catch (CriException e)
        {
            events.Event(pod, "Warning", "Failed", $"Error: {e.Message}", path);
            return (id, new WaitingReason("RunContainerError", e.Message));
        }

        logs.Add(pod, container.Name!, id, Path.Combine(sandboxConfig.LogDirectory, config.LogPath));
        return (id, null);
    }

    private async Task<WaitingReason?> PostStartAsync(Pod pod, Container container, string id, string path, CancellationToken cancellationToken)
    {
        if (container.Lifecycle?.PostStart is not { } hook)
        {
            return null;
        }

        // While the hook runs, the pod's status looks the same as during a pull or a mount.
        var message = $"The postStart hook of container {container.Name} has not finished";
        using var reminder = time.CreateTimer(_ => events.Event(pod, "Warning", "PostStartHookRunning", message, path), null, TimeSpan.FromMinutes(1), TimeSpan.FromMinutes(5));
        var failure = await hooks.RunAsync(hook, container, id, pod.Status?.PodIP ?? "", cancellationToken);
        reminder.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        if (failure is null)
        {
            return null;
        }

        events.Event(pod, "Warning", "FailedPostStartHook", $"PostStartHook failed: {failure}", path);
        if (await cri.ContainerStatusAsync(id, cancellationToken) is { } status)
        {
            await _stopper.StopAsync(
                pod, container, new RuntimeContainer("", status), "FailedPostStartHook", pod.TerminationGracePeriod(), Task.CompletedTask, cancellationToken);
        }

        return new WaitingReason("PostStartHookError", failure);
    }

    private static int AttemptAfterReset(Pod pod, string container) =>
        (pod.Status?.ContainerStatuses ?? []).Concat(pod.Status?.InitContainerStatuses ?? []).FirstOrDefault(s => s.Name == container && RestartDecision.IsReset(s)) is { } reset
            ? reset.RestartCount + 1 : 0;

    /// <summary>Attempt of a container of which the runtime knows none: logs that are there tell how many there were.</summary>
    private static int AttemptFromLogs(string logDirectory, string container)
    {
        var directory = Path.Combine(logDirectory, container);
        if (!Directory.Exists(directory))
        {
            return 0;
        }

        var last = -1;
        foreach (var file in Directory.EnumerateFiles(directory))
        {
            var name = Path.GetFileName(file);
            if (int.TryParse(name.AsSpan(0, Math.Max(0, name.IndexOf('.', StringComparison.Ordinal))), out var attempt))
            {
                last = Math.Max(last, attempt);
            }
        }

        return last + 1;
    }

    private static string Seconds(TimeSpan delay) => delay.TotalMinutes >= 1
        ? $"{(int)delay.TotalMinutes}m{delay.Seconds}s"
        : $"{delay.Seconds}s";
}
