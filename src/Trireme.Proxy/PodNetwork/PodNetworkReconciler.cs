using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Proxy.PodNetwork;

/// <summary>Restores what the CNI plugins write only when a pod starts: the bridge and the host ports.</summary>
/// <remarks>It works from the runtime's result cache, so it needs no API server.</remarks>
internal sealed class PodNetworkReconciler(
    ProxyOptions options,
    KernelMonitor kernel,
    TimeProvider time,
    ILogger logger
)
{
    private const string RouteLocalnet = $"/proc/sys/net/ipv4/conf/{CniConfig.Bridge}/route_localnet";

    // Longer than the monitor's interval, because every pod that starts or stops causes a comparison.
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(2);

    private readonly HostPorts? _hostPorts = options.CniPluginFolder is { Length: > 0 } folder
        ? new(folder, logger)
        : null;
    private List<PodAttachment> _withHostPorts = [];

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        if (options is not { ReconcileNetwork: true, CniConfigFolder: { } configFolder })
        {
            return;
        }

        var routing = kernel.WatchRouting();
        var iptables = kernel.WatchTable(HostPortRules.IptablesTable);
        var nftables = kernel.WatchTable(HostPortRules.NftablesTable);
        var retries = new Backoff(s_interval, TimeSpan.FromMinutes(1));
        DateTime? syncedCache = null;
        while (true)
        {
            // A pod's entry is written after its links and rules, so it can appear after their last notification.
            var cache = Directory.GetLastWriteTimeUtc(options.CniResultFolder);
            var hasDrift = routing.TakeDrift() | iptables.TakeDrift() | nftables.TakeDrift();
            var isDue = hasDrift || cache != syncedCache || (_withHostPorts.Count > 0 && UsesLegacyIptables());
            if (isDue && await SyncAsync(configFolder, cancellationToken) is { } error)
            {
                logger.LogWarning("Failed to restore the pod network, will retry: {Reason}", error);
                syncedCache = null;
                await Task.Delay(retries.Next(), time, cancellationToken);
                continue;
            }

            // portmap sets this so that the machine reaches host ports at 127.0.0.1.
            if (
                _withHostPorts.Exists(pod =>
                    pod.Addresses.Any(own => own.Address.AddressFamily == AddressFamily.InterNetwork)
                )
            )
            {
                _ = Sysctl.Raise(RouteLocalnet, 1);
            }

            syncedCache = cache;
            retries.Reset();
            await Polling.NextAsync(s_interval, time, cancellationToken);
        }
    }

    // It sends no notifications, so its rules are polled.
    private static bool UsesLegacyIptables() =>
        (Sysctl.Read("/proc/net/ip_tables_names") + Sysctl.Read("/proc/net/ip6_tables_names")).Contains(
            HostPortRules.IptablesTable,
            StringComparison.Ordinal
        );

    private async Task<string?> SyncAsync(string configFolder, CancellationToken cancellationToken)
    {
        try
        {
            var cached = PodAttachment.ReadAll(options.CniResultFolder);
            var links = await IpListing.ReadAsync("ip", ["address", "show"], cancellationToken);
            if (links.Count == 0)
            {
                return "failed to list interfaces"; // There is always lo. Going on would take every pod for gone.
            }

            var names = links.Select(link => link.Text("ifname")).ToHashSet();
            var pods = cached.FindAll(pod => pod.HostLink is { } name && names.Contains(name));
            _withHostPorts = pods.FindAll(pod => pod.PortMappings.Any());

            // The gateway of a former pod range must stay away: the bridge plugin would refuse every new pod.
            var config =
                pods.Count == 0
                    ? ""
                    : await File.ReadAllTextAsync(Path.Combine(configFolder, CniConfig.FileName), cancellationToken);
            var current = pods.FindAll(pod =>
                pod.Addresses.All(own => config.Contains($"\"{own.Subnet}\"", StringComparison.Ordinal))
            );
            var routes = await IpListing.ReadAsync(
                "ip",
                ["route", "show", "table", "all", "dev", CniConfig.Bridge],
                cancellationToken
            );
            var bridgeError = await RepairBridgeAsync(
                [.. PodBridge.Repairs(current, links, routes)],
                cancellationToken
            );
            var portError = _hostPorts is null ? null : await _hostPorts.SyncAsync(_withHostPorts, cancellationToken);
            return bridgeError ?? portError;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    private async Task<string?> RepairBridgeAsync(List<string> commands, CancellationToken cancellationToken)
    {
        if (commands.Count == 0)
        {
            return null;
        }

        logger.LogWarning("Restoring the pods' bridge: {Commands}", string.Join("; ", commands));
        var (error, _) = await HostTools.RunAsync(
            "ip",
            ["-force", "-batch", "-"],
            string.Join('\n', commands) + '\n',
            cancellationToken
        );
        return error;
    }
}
