using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Balancing;

namespace Trireme.Cluster.Membership;

/// <summary>Keeps <see cref="StorePortRules"/> in force on this machine while servers come and go.</summary>
internal sealed class StorePortGuard(EndpointBook endpoints, Func<MachineConfig> config, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        string? applied = null;
        string? said = null;
        while (true)
        {
            // Only a change, or what somebody else has flushed: new rules count each client's connections from nothing.
            var script = StorePortRules.Script(Servers(endpoints.Known, config()), config().PodRanges);
            if (script is not null && (script != applied || !await IsThereAsync(cancellationToken)))
            {
                var complaint = await NetworkTool.RunAsync("nft", ["-f", "-"], script, cancellationToken);
                if (complaint is not null && complaint != said)
                {
                    logger.LogWarning("The store's ports are open to pods, for the rules against it were refused: {Reason}", complaint);
                }

                said = complaint;
                applied = complaint is null ? script : null;
            }

            await Task.Delay(s_interval, time, cancellationToken);
        }
    }

    private async Task<bool> IsThereAsync(CancellationToken cancellationToken) =>
        await NetworkTool.RunAsync("nft", ["list", "table", StorePortRules.FamilyOf(config().AdvertiseAddress), StorePortRules.Table], "", cancellationToken) is null;

    // Every server holds a member; a worker knows servers only.
    private static IEnumerable<IPAddress> Servers(KnownEndpoints known, MachineConfig config)
    {
        var members = known.EtcdServers.Select(e => IPAddress.TryParse(new Uri(e).Host, out var address) ? address : null).OfType<IPAddress>();
        var servers = known.ApiServerAddresses().Select(a => a.Address).Concat(members);
        return config.IsServer ? servers.Append(config.AdvertiseAddress) : servers;
    }
}
