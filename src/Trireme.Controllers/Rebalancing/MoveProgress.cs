using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Primitives;

namespace Trireme.Controllers.Rebalancing;

/// <summary>Judges a move from its surge pod alone, so that any leader can continue it.</summary>
internal static class MoveProgress
{
    // Proxies must learn of the new endpoint, and a container without a probe gets a moment to crash.
    private const int MinReadySeconds = 3;

    private static readonly TimeSpan s_scheduleTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan s_evictionTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan s_pullTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_maxTimeout = TimeSpan.FromMinutes(10);

    public static bool IsAvailable(Pod surge, Deployment deployment, DateTimeOffset now) =>
        surge.IsAvailable(Math.Max(deployment.Spec!.MinReadySeconds, MinReadySeconds), now);

    /// <summary>Whether a refused eviction is final. A budget needs a moment to count the surge pod.</summary>
    public static bool IsEvictionOverdue(Pod surge, Deployment deployment, DateTimeOffset now) =>
        IsAvailable(surge, deployment, now - s_evictionTimeout);

    /// <summary>The scheduler's refusal of a surge pod, or null. One that preempts others is about to fit.</summary>
    public static PodCondition? Misfit(Pod surge) =>
        surge.Condition("PodScheduled") is { Status: "False", Reason: "Unschedulable" } refusal
        && string.IsNullOrEmpty(surge.Status?.NominatedNodeName)
            ? refusal
            : null;

    /// <summary>Why the move must be undone, or null while it may continue.</summary>
    /// <param name="surge">The new pod.</param>
    /// <param name="target">Its node, if it has one that is healthy.</param>
    /// <param name="workload">The other replicas.</param>
    /// <param name="attempts">Each attempt allows more time for the image pull.</param>
    /// <param name="now">The time.</param>
    public static string? Failure(Pod surge, Node? target, Workload workload, int attempts, DateTimeOffset now)
    {
        var original = workload.Replicas.FirstOrDefault(replica =>
            replica.Pod.Metadata.Uid == SurgePod.ReplacedUid(surge)
        );
        if (original is not { MayMove: true })
        {
            return "the pod may no longer be moved";
        }

        var age = now - surge.Metadata.CreationTimestamp;
        if (string.IsNullOrEmpty(surge.Spec?.NodeName))
        {
            if (Misfit(surge) is { } refusal)
            {
                return $"the new pod does not fit: {refusal.Message}";
            }

            return age > s_scheduleTimeout ? "the new pod was not scheduled" : null;
        }

        if (target is null)
        {
            return $"node {surge.Spec.NodeName} is unavailable";
        }

        if (workload.Spread.Gain(original.Node, target) == SpreadGain.None)
        {
            return $"node {surge.Spec.NodeName} does not improve the spread";
        }

        if (surge.IsTerminal() || surge.Status?.ContainerStatuses?.Exists(status => status.RestartCount > 0) == true)
        {
            return "the new pod failed";
        }

        var isOverdue = age > StartTimeout(workload, attempts) && !IsAvailable(surge, workload.Deployment, now);
        return isOverdue ? "the new pod did not become available" : null;
    }

    // A stuck move holds up all others, so the timeout follows how fast this workload is known to start.
    private static TimeSpan StartTimeout(Workload workload, int attempts)
    {
        var allowance = Math.Clamp(2 * workload.Startup.TotalSeconds, 0, s_maxTimeout.TotalSeconds);
        return Backoff.Exponential(s_pullTimeout, s_maxTimeout, attempts - 1)
            + TimeSpan.FromSeconds(allowance + workload.MinReadySeconds);
    }
}
