using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Status;

/// <summary>Containers without processes, whose exit the runtime has not reported.</summary>
/// <remarks>They show as waiting: an invented exit code could fail a Job that has succeeded.</remarks>
internal sealed record DeadContainers(IReadOnlyList<string> Ids, DateTimeOffset Since)
{
    private const string Message = "A container has exited, but the container runtime cannot report how";

    public static IEnumerable<ContainerStatus> RunningIn(PodStatus? status) =>
        (status?.InitContainerStatuses ?? [])
            .Concat(status?.ContainerStatuses ?? [])
            .Where(container => container is { State.Running: not null, ContainerID: not null });

    /// <summary>A copy of the status in which they do not run.</summary>
    public PodStatus ApplyTo(PodStatus status)
    {
        var copy = status.Clone();
        var dead = RunningIn(copy).Where(container => Ids.Contains(container.ContainerID!)).ToList();
        foreach (var container in dead)
        {
            container.State = new()
            {
                Waiting = new() { Reason = "ContainerStatusUnknown", Message = Message },
            };
            (container.Ready, container.Started) = (false, false);
        }

        foreach (var condition in copy.Conditions ?? [])
        {
            if (dead.Count > 0 && condition is { Type: "Ready" or "ContainersReady", Status: "True" })
            {
                (condition.Status, condition.Reason, condition.Message) = ("False", "ContainersNotReady", Message);
                condition.LastTransitionTime = Since;
            }
        }

        return copy;
    }
}
