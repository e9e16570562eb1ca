using System.Globalization;
using System.Text;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Cri.V1;

namespace Trireme.Kubelet.Server;

/// <summary>The limits of containers and their deaths at the memory limit, under cAdvisor's names.</summary>
internal static class ContainerLimitMetrics
{
    public static void Append(StringBuilder text, IReadOnlyList<(string Labels, ContainerStatus Status)> containers)
    {
        Family("container_spec_cpu_period", "gauge", "Period of the CPU quota in microseconds.", status =>
            LimitsOf(status) is { } limits ? PeriodOf(limits) : null
        );
        Family(
            "container_spec_cpu_quota",
            "gauge",
            "CPU time allowed in each period, in microseconds. Missing without a limit.",
            status => LimitsOf(status) is { CpuQuota: > 0 } limits ? limits.CpuQuota : null
        );
        Family("container_spec_cpu_shares", "gauge", "CPU request, where 1024 is one core.", status =>
            LimitsOf(status)?.CpuShares
        );
        Family("container_spec_memory_limit_bytes", "gauge", "Memory limit in bytes, or 0 without one.", status =>
            LimitsOf(status)?.MemoryLimitInBytes
        );
        Family("container_oom_events_total", "counter", "Kills for lack of memory.", OomKillsOf);

        void Family(string name, string type, string help, Func<ContainerStatus, long?> value) =>
            ResourceMetrics.Family(
                text,
                name,
                type,
                help,
                containers.Select(container =>
                    (
                        container.Labels,
                        value(container.Status)?.ToString(CultureInfo.InvariantCulture),
                        (DateTimeOffset?)null
                    )
                )
            );
    }

    private static LinuxContainerResources? LimitsOf(ContainerStatus status) =>
        status.State == ContainerState.ContainerRunning ? status.Resources?.Linux : null;

    private static long PeriodOf(LinuxContainerResources limits) =>
        limits.CpuPeriod > 0 ? limits.CpuPeriod : PodQos.CpuPeriod;

    // A kill ends the whole container, so its series must outlive it for a scrape to see the increase.
    private static long? OomKillsOf(ContainerStatus status) =>
        status switch
        {
            { State: ContainerState.ContainerRunning } => 0,
            { State: ContainerState.ContainerExited, Reason: "OOMKilled", ExitCode: not 0 } => 1,
            _ => null,
        };
}
