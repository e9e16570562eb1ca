using System.Globalization;

namespace Trireme.Kubelet.Cgroups;

internal sealed record KernelMetric(string Name, string Help);

/// <summary>A count that the kernel keeps for a disk or a network interface.</summary>
/// <param name="Device">Such as <c>/dev/sda</c> or <c>eth0</c>.</param>
/// <param name="Metric">cAdvisor's name for it, and its description.</param>
/// <param name="Value">Since the container started.</param>
internal sealed record KernelCounter(string Device, KernelMetric Metric, long Value);

/// <summary>Reads the disk and packet counts that the container runtime does not report.</summary>
internal static class KernelCounters
{
    private static readonly KernelMetric s_reads = Family("container_fs_reads_total", "Read operations");
    private static readonly KernelMetric s_writes = Family("container_fs_writes_total", "Write operations");
    private static readonly KernelMetric s_readBytes = Family("container_fs_reads_bytes_total", "Bytes read");
    private static readonly KernelMetric s_writtenBytes = Family("container_fs_writes_bytes_total", "Bytes written");

    private static readonly Dictionary<(string File, string Field), KernelMetric> s_diskMetrics = new()
    {
        [("io.stat", "rios")] = s_reads,
        [("io.stat", "wios")] = s_writes,
        [("io.stat", "rbytes")] = s_readBytes,
        [("io.stat", "wbytes")] = s_writtenBytes,
        [("blkio.throttle.io_serviced", "Read")] = s_reads,
        [("blkio.throttle.io_serviced", "Write")] = s_writes,
        [("blkio.throttle.io_service_bytes", "Read")] = s_readBytes,
        [("blkio.throttle.io_service_bytes", "Write")] = s_writtenBytes,
    };

    // By the columns of /proc/net/dev, where the interface is the first.
    private static readonly (int Column, KernelMetric Metric)[] s_packetMetrics =
    [
        (2, Family("container_network_receive_packets_total", "Packets received")),
        (4, Family("container_network_receive_packets_dropped_total", "Received packets that were dropped")),
        (10, Family("container_network_transmit_packets_total", "Packets transmitted")),
        (12, Family("container_network_transmit_packets_dropped_total", "Outgoing packets that were dropped")),
    ];

    /// <summary>From a container's directory in cgroup v2, or in v1's <c>blkio</c>.</summary>
    public static IEnumerable<KernelCounter> OfDisks(string cgroup) =>
        from file in s_diskMetrics.Keys.Select(key => key.File).Distinct()
        from line in Read(Path.Combine(cgroup, file))
        let words = line.Split([' ', '='], StringSplitOptions.RemoveEmptyEntries)
        from pair in words.Skip(1).Chunk(2)
        let metric = s_diskMetrics.GetValueOrDefault((file, pair[0]))
        where metric is not null && pair.Length == 2
        select new KernelCounter(DeviceOf(words[0]), metric, Number(pair[1]));

    /// <summary>From the network namespace of a process in a sandbox's cgroup.</summary>
    public static IEnumerable<KernelCounter> OfInterfaces(string cgroup) =>
        from process in Read(Path.Combine(cgroup, "cgroup.procs")).Take(1)
        from line in Read($"/proc/{process}/net/dev").Skip(2)
        let words = line.Split([' ', ':'], StringSplitOptions.RemoveEmptyEntries)
        where words.Length > 12
        from packets in s_packetMetrics
        select new KernelCounter(words[0], packets.Metric, Number(words[packets.Column]));

    private static KernelMetric Family(string name, string help) => new(name, help);

    private static string DeviceOf(string number) =>
        Array.Find(Read($"/sys/dev/block/{number}/uevent"), line =>
            line.StartsWith("DEVNAME=", StringComparison.Ordinal)
        )
            is { } name
            ? $"/dev/{name["DEVNAME=".Length..]}"
            : number;

    private static long Number(string text) =>
        long.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : 0;

    private static string[] Read(string file)
    {
        try
        {
            return File.Exists(file) ? File.ReadAllLines(file) : [];
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return []; // The container has ended.
        }
    }
}
