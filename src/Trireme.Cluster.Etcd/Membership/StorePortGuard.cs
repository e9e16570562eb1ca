using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Balancing;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Cluster.Membership;

/// <summary>Keeps <see cref="StorePortRules"/> in force on this machine while servers come and go.</summary>
internal sealed class StorePortGuard(EndpointBook endpoints, Func<MachineConfig> config, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(5);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var kernel = KernelMonitor.Open(config().ReconcileNetwork, logger);
        var table = kernel.WatchTable(StorePortRules.Table);
        string? said = null;
        string? script = null;
        (KnownEndpoints? Known, MachineConfig? Config) source = default;
        while (true)
        {
            // Only a change, or what somebody else has flushed: new rules count each client's connections from nothing.
            var (known, current) = (endpoints.Known, config());
            if (!ReferenceEquals(known, source.Known) || !ReferenceEquals(current, source.Config))
            {
                (script, source) = (StorePortRules.Script(Servers(known, current), current.PodRanges), (known, current));
            }

            if (script is not null)
            {
                var complaint = await table.EnsureAsync(script, rules => NetworkTool.RunAsync("nft", ["-f", "-"], rules, cancellationToken));
                if (complaint is not null && complaint != said)
                {
                    logger.LogWarning("Failed to apply firewall rules, so pods can reach the etcd ports: {Reason}", complaint);
                }

                said = complaint;
            }

            await Polling.NextAsync(said is null ? KernelMonitor.PollInterval : s_retryInterval, time, cancellationToken);
        }
    }

    // Every server holds a member; a worker knows servers only.
    private static IEnumerable<IPAddress> Servers(KnownEndpoints known, MachineConfig config)
    {
        var members = known.EtcdServers.Select(e => IPAddress.TryParse(new Uri(e).Host, out var address) ? address : null).OfType<IPAddress>();
        var servers = known.ApiServerAddresses().Select(a => a.Address).Concat(members);
        return config.IsServer ? servers.Append(config.AdvertiseAddress) : servers;
    }
}
