using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>Lets the important pods of a full node fail over before the others.</summary>
/// <remarks>
/// Replacing dozens of pods takes all CPU of a small cluster for a while. A pod that is first in every queue still starts
/// late then, because its container competes with the control plane's work for the others.
/// </remarks>
internal static class HeadStart
{
    private const int MinPods = 20;

    // From here on, pods are the cluster's own, which have replicas on other nodes.
    private const int SystemPriority = 2_000_000_000;

    private static readonly TimeSpan s_length = TimeSpan.FromSeconds(3);

    /// <summary>How long a pod still has to wait for others of its node; zero or less if it may go.</summary>
    public static TimeSpan Remaining(Pod pod, IEnumerable<Pod> podsOfNode, TimeSpan sinceFailure)
    {
        var applications = podsOfNode.Where(IsApplication).ToList();
        var waits = applications.Count >= MinPods && applications.Exists(other => PriorityOf(other) > PriorityOf(pod));
        return waits ? s_length - sinceFailure : TimeSpan.Zero;
    }

    private static int PriorityOf(Pod pod) => pod.Spec?.Priority ?? 0;

    private static bool IsApplication(Pod pod) =>
        !pod.IsTerminal()
        && PriorityOf(pod) < SystemPriority
        && pod.Metadata.OwnerReferences?.Exists(owner => owner.Kind is "ReplicaSet" or "StatefulSet") == true;
}
