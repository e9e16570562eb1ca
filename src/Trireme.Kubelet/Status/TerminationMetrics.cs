using System.Diagnostics.Metrics;
using System.Globalization;
using Trireme.Api.Models.Core.V1;
using Trireme.Primitives;

namespace Trireme.Kubelet.Status;

/// <summary>Counts each exit of a container once, when it first appears in its pod's status.</summary>
internal static class TerminationMetrics
{
    private static readonly Counter<long> s_total = Meters.Shared.CreateCounter<long>(
        "kubelet_terminated_containers_total",
        description: "Containers that have exited, by type, exit code and reason."
    );

    public static void Record(PodStatus? before, PodStatus after)
    {
        Record("init_container", before?.InitContainerStatuses, after.InitContainerStatuses);
        Record("container", before?.ContainerStatuses, after.ContainerStatuses);
        Record("ephemeral_container", before?.EphemeralContainerStatuses, after.EphemeralContainerStatuses);
    }

    private static void Record(string type, List<ContainerStatus>? before, List<ContainerStatus>? after)
    {
        foreach (var container in after ?? [])
        {
            var counted = LastExit(before?.Find(old => old.Name == container.Name));
            if (LastExit(container) is { } exit && (counted is null || counted.ContainerID != exit.ContainerID))
            {
                s_total.Add(
                    1,
                    new("container_type", type),
                    new("exit_code", exit.ExitCode.ToString(CultureInfo.InvariantCulture)),
                    new("reason", exit.Reason)
                );
            }
        }
    }

    private static ContainerStateTerminated? LastExit(ContainerStatus? status) =>
        status?.State?.Terminated ?? status?.LastState?.Terminated;
}
