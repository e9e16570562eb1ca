using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Controllers.Deployments;

namespace Trireme.Controllers.Timeline;

/// <summary>Recognizes the Warning events that the pods of a healthy workload get.</summary>
internal sealed class RoutineWarnings(WorkloadLookup workloads)
{
    public bool Includes(Event warning, DateTimeOffset? seen)
    {
        if (warning.InvolvedObject is not { Kind: "Pod", Namespace: { } space, Name: { } name } involved)
        {
            return false;
        }

        var subject = new TimelineSubject("Pod", space, name);
        if (warning.Reason != "Unhealthy")
        {
            return warning.Reason == "FailedScheduling"
                && (workloads.IsSurge(subject) || AwaitsNewVolume(warning, subject, seen));
        }

        if (workloads.FindPod(subject) is not { Metadata.DeletionTimestamp: null } pod)
        {
            return true;
        }

        // A StatefulSet's new pod has the name of the old one.
        var isReplaced = !string.IsNullOrEmpty(involved.Uid) && involved.Uid != pod.Metadata.Uid;
        return isReplaced || (WasStarting(pod, seen) && !LeadsToRestarts(warning, pod));
    }

    // A container that its probe keeps killing is always starting.
    private static bool LeadsToRestarts(Event warning, Pod pod) =>
        warning.Count > 1
        && EntryText.Truncate(warning.Message).Split(' ', 2)[0] switch
        {
            "Liveness" => true,
            "Startup" => ContainersOf(pod).Any(container => container.RestartCount > 0),
            _ => false,
        };

    private static IEnumerable<ContainerStatus> ContainersOf(Pod pod) =>
        (pod.Status?.InitContainerStatuses ?? []).Concat(pod.Status?.ContainerStatuses ?? []);

    private bool AwaitsNewVolume(Event warning, TimelineSubject pod, DateTimeOffset? seen) =>
        EntryText.Truncate(warning.Message).Contains("unbound immediate", StringComparison.Ordinal)
        && seen - workloads.FindPod(pod)?.Metadata.CreationTimestamp < Observations.StartupGrace;

    private bool WasStarting(Pod pod, DateTimeOffset? seen)
    {
        if (pod.Condition("Ready") is { Status: "True" } ready && ready.LastTransitionTime < seen)
        {
            return false;
        }

        // The first event can arrive before the status that shows its container running.
        var started = ContainersOf(pod).Max(container => container.State?.Running?.StartedAt) ?? seen;
        return seen - started < Observations.StartupGrace + ProbeTimes.Startup(workloads.TemplateOf(pod)?.Spec);
    }
}
