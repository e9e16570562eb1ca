using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Cri;
using Trireme.Primitives;

namespace Trireme.Kubelet.Shutdown;

/// <summary>Stops the node's pods for a shutdown of the cluster, and keeps them bound, so that they restart in place.</summary>
/// <remarks>
/// <see cref="NodeShutdown"/> would fail them, and their replacements would all go to the first node that starts.
/// Servers with data stop after their clients on all nodes, or after a third of the time, so that those can flush.
/// DNS, network and storage drivers run until the machine powers off, because pods on any node may still need them.
/// </remarks>
internal sealed class PodSuspension(KubeletOptions options, IApiClient client, TimeProvider time, ILogger logger)
{
    private const int CriticalPriority = 2_000_000_000;

    private static readonly TimeSpan s_unmountTime = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan s_minimumGrace = TimeSpan.FromSeconds(1);

    private volatile Progress? _progress;

    /// <summary>The pods that have not ended and released their volumes.</summary>
    public required Func<IReadOnlyList<Pod>> Pods { get; init; }

    public required Func<bool> HasListedPods { get; init; }

    /// <summary>Makes the pod with a UID start its sync again, and limits its grace period if it is terminating.</summary>
    public required Action<string, TimeSpan> Interrupt { get; init; }

    public required Action<string> Wake { get; init; }

    /// <summary>Ends a pod as failed within a time, so that its controller replaces it.</summary>
    public required Action<Pod, TimeSpan> Fail { get; init; }

    public bool IsActive => _progress is not null;

    public Task RunAsync(CancellationToken cancellationToken) =>
        Loops.EveryAsync(Polling.Tick, time, StepAsync, cancellationToken);

    /// <summary>The time in which the pod has to stop; null while it may run.</summary>
    public TimeSpan? GraceOf(Pod pod)
    {
        if (_progress is not { } progress || IsInfrastructure(pod) || (StopsLast(pod) && !progress.StopsAll))
        {
            return null;
        }

        var left = progress.Order.Time - s_unmountTime - time.GetElapsedTime(progress.Began);
        var allowed = left > s_minimumGrace ? left : s_minimumGrace;
        return pod.TerminationGracePeriod() < allowed ? pod.TerminationGracePeriod() : allowed;
    }

    /// <summary>Records that the pod has no containers and no mounted volumes.</summary>
    public void MarkStopped(Pod pod) => _progress?.Stopped.TryAdd(pod.Uid(), true);

    /// <summary>Records a pod that got less than its grace period, and needed more.</summary>
    public void ObserveStop(Pod pod, TimeSpan grace, PodRuntimeStatus before, PodRuntimeStatus after)
    {
        var wasKilled = after.Containers.Any(stopped =>
            stopped.Status.ExitCode == OomGroupKiller.KilledExitCode
            && before.Containers.Any(running => running.Id == stopped.Id && running.IsRunning)
        );
        if (wasKilled && pod.Spec is not null && grace < pod.TerminationGracePeriod())
        {
            _progress?.Killed.TryAdd($"{pod.Metadata.Namespace}/{pod.Metadata.Name}", true);
        }
    }

    internal async Task StepAsync(CancellationToken cancellationToken)
    {
        var order = options.FindStopOrder();
        if (order?.Id != _progress?.Order.Id)
        {
            _progress = order is null ? null : new(order, time.GetTimestamp());
            logger.LogWarning(
                "{Message}",
                order is null ? "Starting the pods again" : "Stopping all pods, because the cluster is shutting down"
            );
            Notify(Pods());
        }

        if (order is null || _progress is not { } progress)
        {
            return;
        }

        var isWaitOver = order.HaveClientsStopped || time.GetElapsedTime(progress.Began) >= order.Time / 3;
        if (isWaitOver && !progress.StopsAll)
        {
            progress.StopsAll = true;
            Notify(Pods().Where(StopsLast));
        }

        // A kubelet that has just started knows none of its pods.
        var running = Pods().Where(pod => !IsInfrastructure(pod) && !progress.Stopped.ContainsKey(pod.Uid())).ToList();
        if (HasListedPods() && running.TrueForAll(StopsLast))
        {
            var report = new PodStopReport(order.Id, running.Count == 0, [.. progress.Killed.Keys.Order()]).ToString();
            if (report != progress.Reported && await TryReportAsync(order, report, cancellationToken))
            {
                progress.Reported = report;
            }
        }
    }

    private static bool HasClaims(Pod pod) => VolumeClaims.NamesOf(pod).Any();

    // A Job serves nobody, and would fail by itself if its dependencies went first.
    private static bool StopsLast(Pod pod) =>
        pod.RestartPolicyOrDefault() == RestartPolicy.Always
        && (HasClaims(pod) || pod.Spec?.Volumes?.Exists(volume => volume.HostPath is not null) == true);

    // A CSI node plugin without a priority is known by the mounts that it shares with the node.
    private static bool IsInfrastructure(Pod pod)
    {
        var sharesMounts = pod.Containers()
            .SelectMany(container => container.VolumeMounts ?? [])
            .Any(mount => mount.MountPropagation == "Bidirectional");
        return (pod.Spec?.Priority >= CriticalPriority || sharesMounts) && !HasClaims(pod);
    }

    private void Notify(IEnumerable<Pod> pods)
    {
        foreach (var pod in pods)
        {
            // A container that has had its SIGTERM may be half stopped, so a cancellation lets it finish and restart.
            if (GraceOf(pod) is { } grace)
            {
                Interrupt(pod.Uid(), grace);
            }
            else
            {
                Wake(pod.Uid());
            }
        }
    }

    private async Task<bool> TryReportAsync(PodStopOrder order, string text, CancellationToken cancellationToken)
    {
        var report = new Node { Metadata = new() { Annotations = new() { [order.Annotation] = text } } };
        try
        {
            var patch = Patch.Merge(ModelJson.ToUtf8(report));
            await client.PatchAsync<Node>(null, options.NodeName, patch, null, cancellationToken);
            return true;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            logger.LogDebug("Failed to report that the pods have stopped: {Error}", error.Message);
            return false;
        }
    }

    private sealed class Progress(PodStopOrder order, long began)
    {
        public PodStopOrder Order => order;

        public long Began => began;

        public ConcurrentDictionary<string, bool> Stopped { get; } = new();

        public ConcurrentDictionary<string, bool> Killed { get; } = new();

        public bool StopsAll { get; set; }

        public string? Reported { get; set; }
    }
}
