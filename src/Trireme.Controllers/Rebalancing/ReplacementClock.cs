using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.Deployments;

namespace Trireme.Controllers.Rebalancing;

/// <summary>Decides when a drain stops waiting for a replacement that is not ready.</summary>
/// <remarks>
/// The wait starts again at each step of the pod's startup: an init container, its containers, and their startup
/// probes. Steps are timed here, because a node's clock may be wrong. A new leader therefore repeats one step's wait,
/// and only the overall deadline is stored, as the pod's age.
/// </remarks>
internal sealed class ReplacementClock(string uid, TimeProvider time)
{
    private int _steps;
    private long _steppedAt;

    /// <summary>The deadline for everything, including the image pull. Probes can add to it.</summary>
    public static TimeSpan Timeout { get; } = TimeSpan.FromMinutes(5);

    public string Uid => uid;

    /// <summary>Whether the original should be evicted although its replacement is not available.</summary>
    public bool IsOverdue(Pod surge, Pod original, Deployment deployment, Node? drained)
    {
        var containers = surge.Status?.ContainerStatuses ?? [];
        List<ContainerStatus> all = [.. containers, .. surge.Status?.InitContainerStatuses ?? []];
        var steps = all.Count(HasRun) + containers.Count(container => container is { Started: true, RestartCount: 0 });
        if (steps > _steps || surge.IsReady())
        {
            (_steps, _steppedAt) = (Math.Max(steps, _steps), time.GetTimestamp());
        }

        // A pod that lacks an image or a Secret cannot be waiting for the original.
        var isRunning =
            all.Exists(IsActive)
            && all.TrueForAll(container => HasRun(container) || container.State?.Waiting?.Reason == "PodInitializing");
        var isStuck = isRunning && time.GetElapsedTime(_steppedAt) > StepTimeout(containers, original, deployment);
        var declared =
            ProbeTimes.Startup(deployment.Spec!.Template?.Spec) + TimeSpan.FromSeconds(deployment.Spec.MinReadySeconds);

        // A reboot has its own deadline and a way back, so it need not trade a working pod for one that may be broken.
        return drained?.Metadata.Annotations?.GetValueOrDefault(FailoverAnnotations.CordonedFor) switch
        {
            null => isStuck || time.GetUtcNow() - surge.Metadata.CreationTimestamp > Timeout + declared,
            FailoverAnnotations.AutomaticReboot => isStuck && SurgePolicy.AllowsGap(deployment),
            _ => isStuck
                && (SurgePolicy.AllowsGap(deployment) || all.TrueForAll(container => container.RestartCount == 0)),
        };
    }

    private static TimeSpan StepTimeout(List<ContainerStatus> containers, Pod original, Deployment deployment)
    {
        var template = deployment.Spec!.Template?.Spec;
        var awaitsStartupProbe = containers.Exists(container =>
            container is { State.Running: not null, Started: false, RestartCount: 0 }
        );
        var declared = awaitsStartupProbe ? ProbeTimes.Startup(template) : ProbeTimes.FirstReadiness(template);

        // A longer time is no startup: the original has been unready since.
        var startup = original.Condition("Ready")?.LastTransitionTime - original.Status?.StartTime;

        // Nor is the time in which the original waited for its own predecessor's lock.
        var mayHaveWaited =
            SurgePolicy.MayWaitForLock(deployment)
            || original.Metadata.Annotations?.ContainsKey(SurgePod.WaitedAnnotation) == true;
        var observed = startup < Timeout && !mayHaveWaited ? 1.5 * startup.Value : TimeSpan.Zero;
        return new[] { SurgePolicy.ReadinessTimeout(deployment), declared, observed }.Max();
    }

    private static bool IsActive(ContainerStatus container) =>
        container is { State.Running: not null } or { RestartCount: > 0 };

    private static bool HasRun(ContainerStatus container) =>
        IsActive(container) || container.State?.Terminated is not null;
}
