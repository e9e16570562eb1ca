using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.Deployments;

/// <summary>Why a release is bad.</summary>
/// <param name="Reason">One CamelCase word.</param>
/// <param name="Message">The evidence.</param>
internal sealed record ReleaseVerdict(string Reason, string Message)
{
    private static readonly TimeSpan s_startTimeout = TimeSpan.FromSeconds(40);
    private static readonly TimeSpan s_maxBackOff = TimeSpan.FromMinutes(5);

    private static readonly HashSet<string?> s_startErrors =
    [
        "ErrImagePull",
        "ImagePullBackOff",
        "ErrImageNeverPull",
        "InvalidImageName",
        "CreateContainerConfigError",
        "CreateContainerError",
    ];

    /// <summary>Judges a release by its pods. One bad node cannot condemn it, unless that has half of them.</summary>
    /// <param name="pods">Its active pods.</param>
    /// <param name="template">Their template.</param>
    /// <param name="startup">How long its containers are known to need until they are ready.</param>
    /// <param name="evidence">Which failures count.</param>
    /// <param name="now">The time.</param>
    public static ReleaseVerdict? Of(
        IReadOnlyList<Pod> pods,
        PodSpec template,
        TimeSpan startup,
        ReleaseEvidence evidence,
        DateTimeOffset now
    )
    {
        var failures = pods.Select(pod => Of(pod, template, startup, evidence, now)).OfType<ReleaseVerdict>().ToList();
        return failures is [var first, ..] && 2 * failures.Count >= pods.Count ? first : null;
    }

    private static ReleaseVerdict? Of(
        Pod pod,
        PodSpec template,
        TimeSpan startup,
        ReleaseEvidence evidence,
        DateTimeOffset now
    )
    {
        if (pod.IsReady())
        {
            return null;
        }

        var containers = pod.Status?.ContainerStatuses ?? [];
        var all = ReleaseEvidence.ContainersOf(pod).ToList();
        if (all.Find(container => evidence.KeepsCrashing(pod, container, template)) is { } crashed)
        {
            return new("Crashing", $"container {crashed.Name} of pod {pod.Metadata.Name} keeps crashing");
        }

        // A pull that failed during a disturbance is not repeated until its back-off ends.
        var backOff = Math.Clamp((evidence.Excuse?.End - pod.Status?.StartTime)?.Ticks ?? 0, 0, s_maxBackOff.Ticks);
        if (
            evidence.Elapsed(pod.Status?.StartTime, now) > s_startTimeout + TimeSpan.FromTicks(backOff)
            && all.Find(container => s_startErrors.Contains(container.State?.Waiting?.Reason)) is { } blocked
        )
        {
            return new("CannotStart", $"pod {pod.Metadata.Name} cannot start ({blocked.State!.Waiting!.Reason})");
        }

        // A pod that was ready once may have lost its node or its database.
        var limit = s_startTimeout + startup;
        var started = containers.TrueForAll(container => container is { RestartCount: 0, State.Running: not null })
            ? containers.Max(container => container.State!.Running!.StartedAt)
            : null;
        var wasNeverReady = pod.Condition("Ready")?.LastTransitionTime <= started;
        return wasNeverReady && evidence.Elapsed(started, now) > limit
            ? new("NotReady", $"pod {pod.Metadata.Name} is not ready after {limit.TotalSeconds:0} s")
            : null;
    }
}
