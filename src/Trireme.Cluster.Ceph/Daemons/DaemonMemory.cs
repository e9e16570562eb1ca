using System.Globalization;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Trireme.Ceph;
using Trireme.Component.Resources;

namespace Trireme.Cluster.Daemons;

/// <summary>The memory that daemons keep from pods. It follows the limits that they really use.</summary>
internal static class DaemonMemory
{
    // For a monitor, a manager, and an MDS without its cache.
    private const long MonitorBytes = 640L << 20;
    private const long LargestLimit = 1L << 40;

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1);

    /// <summary>A monitor's includes a possible manager and MDS.</summary>
    /// <remarks>A change restarts the kubelet, which a tenant's first ReadWriteMany claim must not cause.</remarks>
    public static long ReservedBytes(CephDaemon daemon, CephDirectory directory, long machineBytes) =>
        daemon.Type switch
        {
            CephDaemon.Monitor => MonitorBytes + CephTuning.MdsCache(machineBytes),
            CephDaemon.Osd => (Recorded(daemon, directory) ?? CephTuning.LeastOsdMemory) / 7 * 8,
            CephDaemon.Mds => Math.Max(0, (Recorded(daemon, directory) ?? 0) - CephTuning.MdsCache(machineBytes)),
            _ => 0,
        };

    /// <summary>Asks the running daemons for their limits, and leaves them where the supervisor reads them.</summary>
    public static async Task RecordAsync(CephDirectory directory, CancellationToken cancellationToken)
    {
        foreach (var daemon in CephDaemon.Enabled(directory).Where(d => d.Type is CephDaemon.Osd or CephDaemon.Mds))
        {
            if (await AskAsync(daemon, directory, cancellationToken) is { } limit)
            {
                LocalDaemons.EnsureFile(FileOf(daemon, directory), limit.ToString(CultureInfo.InvariantCulture));
            }
        }
    }

    private static string FileOf(CephDaemon daemon, CephDirectory directory) =>
        Path.Combine(daemon.DataIn(directory), "memory-limit");

    private static long? Recorded(CephDaemon daemon, CephDirectory directory) =>
        KernelFile.Number(FileOf(daemon, directory)) is > 0 and <= LargestLimit and var limit ? limit : null;

    private static async Task<long?> AskAsync(
        CephDaemon daemon,
        CephDirectory directory,
        CancellationToken cancellationToken
    )
    {
        var option = daemon.Type == CephDaemon.Osd ? "osd_memory_target" : "mds_cache_memory_limit";
        try
        {
            var command = new CephCommand("config get") { ["var"] = option };
            var socket = directory.SocketOf(daemon.Component);
            var answer = JsonNode.Parse(await AdminSocket.RunAsync(socket, command, s_timeout, cancellationToken));
            return long.TryParse($"{answer?[option]}", CultureInfo.InvariantCulture, out var limit) ? limit : null;
        }
        catch (Exception error) when (error is SocketException or IOException or JsonException)
        {
            // One that is down keeps its last reservation.
            return null;
        }
    }
}
