using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Client;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Status;
using Trireme.Kubelet.Volumes;

namespace Trireme.Kubelet.HealthChecks;

/// <summary>Runs the checks of disk, runtime and volumes, and reports their findings without using the disk.</summary>
internal sealed class NodeHealth(
    DiskHealth disk,
    RuntimeHealth runtime,
    VolumeHealth volumes,
    StatusManager statuses,
    CgroupManager cgroups,
    NodeProblemReporter reporter,
    TimeProvider time,
    ILogger logger
)
{
    public static readonly TimeSpan Period = TimeSpan.FromSeconds(5);

    private NodeProblem? _diskProblem;

    public required Func<bool> IsRuntimeSilent { get; init; }

    public required Action DiskChanged { get; init; }

    public Task RunAsync(CancellationToken cancellationToken) =>
        Loops.RunTogetherAsync(
            cancellationToken,
            reporter.RunAsync,
            stop => Loops.EveryAsync(Period, time, CheckNodeAsync, stop),
            stop => Loops.EveryAsync(VolumeHealth.Period, time, CheckVolumesAsync, stop)
        );

    private async Task CheckVolumesAsync(CancellationToken cancellationToken) =>
        reporter.Set(NodeProblems.Volume, await volumes.CheckAsync(cancellationToken));

    private async Task CheckNodeAsync(CancellationToken cancellationToken)
    {
        var diskProblem = await disk.CheckAsync(cancellationToken);
        reporter.Set(NodeProblems.Disk, diskProblem);
        if (diskProblem != _diskProblem)
        {
            _diskProblem = diskProblem;
            logger.LogWarning("{Message}", diskProblem?.Message ?? "The data disk works again");
            DiskChanged();
        }

        var runtimeProblem = runtime.Check(IsRuntimeSilent(), cancellationToken);
        reporter.Set(NodeProblems.Runtime, runtimeProblem);

        // containerd calls a container running until it has written its exit to disk.
        // Other runtime handlers may keep a container's processes in another cgroup.
        var isRuntimeUnreliable = IsFailure(diskProblem) || IsFailure(runtimeProblem);
        statuses.MarkDead(
            (pod, id) =>
                isRuntimeUnreliable
                && pod.Spec?.RuntimeClassName is null
                && cgroups.Find(pod.Uid()) is { Pids: not null } parent
                && (parent with { Name = $"{parent.Name}/{id.Split('/')[^1]}" }).Pids is null or 0
        );
    }

    private static bool IsFailure(NodeProblem? problem) =>
        problem is { Reason: not (NodeProblems.Slow or NodeProblems.DependencyFailing) };
}
