using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Trireme.Component.Metrics;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.NodeStatus;

namespace Trireme.Kubelet.Server;

/// <summary><c>/metrics/cadvisor</c>: what containers use, under the names that dashboards read. It comes from the runtime and the kernel; no cAdvisor runs here.</summary>
internal static class CadvisorMetrics
{
    public static async Task WriteAsync(HttpResponse response, ICri cri, UsageReader usage, Machine machine, CancellationToken cancellationToken)
    {
        var stats = await cri.ListContainerStatsAsync(cancellationToken);
        var containers = (await cri.ListContainersAsync(null, cancellationToken)).ToDictionary(c => c.Id, StringComparer.Ordinal);
        var sandboxes = await cri.ListPodSandboxStatsAsync(cancellationToken);
        var text = Format(stats, containers, sandboxes, usage.CountsOf);
        var disks = stats.Where(s => UsageReader.Runs(s) && s.Attributes is not null && containers.ContainsKey(s.Attributes.Id))
            .SelectMany(usage.DiskCountsOf, (s, count) => (Labels: $"device=\"{count.Device}\",{LabelsOf(containers[s.Attributes.Id])}", Count: count));
        var packets = sandboxes.SelectMany(
            s => usage.PacketCountsOf(s).Where(count => InterfacesOf(s).Any(i => i.Name == count.Device)), (s, count) => (Labels: LabelsOf(s, count.Device), Count: count));
        foreach (var family in disks.Concat(packets).GroupBy(sample => sample.Count.Metric))
        {
            ResourceMetrics.Family(text, family.Key.Name, "counter", family.Key.Help, family.Select(s => (s.Labels, (string?)Number(s.Count.Value), (DateTimeOffset?)null)));
        }

        var statuses = new List<(string Labels, ContainerStatus Status)>();
        foreach (var container in containers.Values)
        {
            if (await cri.ContainerStatusAsync(container.Id, cancellationToken) is { } status)
            {
                statuses.Add((LabelsOf(container), status));
            }
        }

        ContainerLimitMetrics.Append(text, statuses);
        ResourceMetrics.Family(text, "machine_cpu_cores", "gauge", "Number of logical CPU cores.", [("", Number(machine.MilliCpu / 1000), null)]);
        ResourceMetrics.Family(text, "machine_memory_bytes", "gauge", "Amount of memory installed on the machine.", [("", Number(machine.MemoryBytes), null)]);
        response.ContentType = MetricsRegistry.ContentType;
        await response.WriteAsync(text.ToString(), cancellationToken);
    }

    internal static StringBuilder Format(
        IEnumerable<ContainerStats> stats, Dictionary<string, Container> containers, IEnumerable<PodSandboxStats> sandboxes, Func<ContainerStats, IReadOnlyDictionary<string, long>> countsOf)
    {
        var text = new StringBuilder(16 * 1024);
        var known = stats.Where(s => UsageReader.Runs(s) && s.Attributes is not null && containers.ContainsKey(s.Attributes.Id))
            .Select(s => (Labels: LabelsOf(containers[s.Attributes.Id]), Stats: s)).ToList();
        Family("container_cpu_usage_seconds_total", "counter", "Cumulative cpu time consumed in seconds.",
            s => s.Cpu?.UsageCoreNanoSeconds?.Value is { } time ? Number(time / 1e9) : null, "cpu=\"total\",");
        Family("container_memory_working_set_bytes", "gauge", "Current working set in bytes.", s => Number(s.Memory?.WorkingSetBytes));
        Family("container_memory_usage_bytes", "gauge", "Current memory usage in bytes, including all memory regardless of when it was accessed.", s => Number(s.Memory?.UsageBytes));
        Family("container_memory_rss", "gauge", "Size of RSS in bytes.", s => Number(s.Memory?.RssBytes));
        var counts = known.ToDictionary(k => k.Stats.Attributes.Id, k => countsOf(k.Stats), StringComparer.Ordinal);
        Family("container_cpu_cfs_periods_total", "counter", "Number of elapsed CPU limit enforcement periods.", s => Count(s, "nr_periods"));
        Family("container_cpu_cfs_throttled_periods_total", "counter", "Number of periods in which the container was throttled.", s => Count(s, "nr_throttled"));
        Family("container_memory_cache", "gauge", "Page cache usage in bytes.", s => Count(s, "file") ?? Count(s, "cache"));
        Family("container_fs_usage_bytes", "gauge", "Number of bytes that are consumed by the container on this filesystem.", s => Number(s.WritableLayer?.UsedBytes));
        ResourceMetrics.Family(
            text, "container_start_time_seconds", "gauge", "Start time of the container since unix epoch in seconds.",
            known.Select(k => (k.Labels, (string?)Number(containers[k.Stats.Attributes.Id].CreatedAt / 1e9), (DateTimeOffset?)null)));

        var interfaces = sandboxes.SelectMany(InterfacesOf, (s, i) => (Labels: LabelsOf(s, i.Name), Usage: i)).ToList();
        Network("container_network_receive_bytes_total", "Cumulative count of bytes received", i => i.RxBytes);
        Network("container_network_receive_errors_total", "Cumulative count of errors encountered while receiving", i => i.RxErrors);
        Network("container_network_transmit_bytes_total", "Cumulative count of bytes transmitted", i => i.TxBytes);
        Network("container_network_transmit_errors_total", "Cumulative count of errors encountered while transmitting", i => i.TxErrors);
        return text;

        string? Count(ContainerStats container, string name) => counts[container.Attributes.Id].TryGetValue(name, out var count) ? Number(count) : null;

        void Family(string name, string type, string help, Func<ContainerStats, string?> value, string more = "") =>
            ResourceMetrics.Family(text, name, type, help, known.Select(k => (more + k.Labels, value(k.Stats), (DateTimeOffset?)null)));

        void Network(string name, string help, Func<NetworkInterfaceUsage, UInt64Value?> value) =>
            ResourceMetrics.Family(text, name, "counter", help, interfaces.Select(i => (i.Labels, Number(value(i.Usage)), (DateTimeOffset?)null)));
    }

    private static IEnumerable<NetworkInterfaceUsage> InterfacesOf(PodSandboxStats s) => s.Linux?.Network?.DefaultInterface is { } main ? s.Linux.Network.Interfaces.Prepend(main) : [];

    private static string LabelsOf(PodSandboxStats s, string network) =>
        $"id=\"{s.Attributes.Id}\",image=\"\",interface=\"{network}\",name=\"{s.Attributes.Id}\",namespace=\"{s.Attributes.Metadata?.Namespace}\",pod=\"{s.Attributes.Metadata?.Name}\"";

    private static string LabelsOf(Container container) =>
        $"container=\"{container.Metadata?.Name}\",id=\"{container.Id}\",image=\"{(container.Image?.UserSpecifiedImage is { Length: > 0 } asked ? asked : container.ImageRef)}\",name=\"{container.Id}\","
        + $"namespace=\"{Label(container, RuntimeLabels.PodNamespace)}\",pod=\"{Label(container, RuntimeLabels.PodName)}\"";

    private static string Label(Container container, string name) => container.Labels.TryGetValue(name, out var value) ? value : "";

    private static string? Number(UInt64Value? value) => value?.Value.ToString(CultureInfo.InvariantCulture);

    private static string Number(double value) => value.ToString("R", CultureInfo.InvariantCulture);
}
