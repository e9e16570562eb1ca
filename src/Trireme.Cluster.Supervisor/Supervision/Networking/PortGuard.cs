using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Networking;

/// <summary>Keeps <see cref="StorePortRules"/> and <see cref="PublicPortRules"/> in force on this machine.</summary>
internal sealed class PortGuard(EndpointBook endpoints, Func<MachineConfig> config, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(5);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var kernel = KernelMonitor.Open(config().ReconcileNetwork, logger);
        using var view = new AddressView(InterfaceAddress.All);
        var store = new GuardedTable(kernel.WatchTable(StorePortRules.Table), "pods can reach the etcd ports", logger);
        var outside = new GuardedTable(kernel.WatchTable(PublicPortRules.Table), "public ports may be open", logger);
        object[] inputs = [];
        while (true)
        {
            var (known, current, addresses) = (endpoints.Known, config(), view.All());
            object[] latest = [known, current, addresses];
            if (!latest.SequenceEqual(inputs, ReferenceEqualityComparer.Instance))
            {
                inputs = latest;
                store.Script = StorePortRules.Script(Servers(known, current), current.PodRanges);

                // An empty list means that the addresses could not be read.
                outside.Script = addresses.Count == 0 ? outside.Script : PublicPortRules.Script(current, addresses);
            }

            var areApplied = await store.EnsureAsync(cancellationToken) & await outside.EnsureAsync(cancellationToken);
            await Polling.NextAsync(areApplied ? KernelMonitor.PollInterval : s_retryInterval, time, cancellationToken);
        }
    }

    // Every server holds a member; a worker knows servers only.
    private static IEnumerable<IPAddress> Servers(KnownEndpoints known, MachineConfig config)
    {
        var members = known
            .EtcdServers.Select(url => IPAddress.TryParse(new Uri(url).Host, out var address) ? address : null)
            .OfType<IPAddress>();
        var servers = known.ApiServerAddresses().Select(server => server.Address).Concat(members);
        return config.IsServer ? servers.Append(config.AdvertiseAddress) : servers;
    }

    private sealed class GuardedTable(DriftWatch table, string consequence, ILogger logger)
    {
        private string? _lastError;

        /// <summary>Null leaves the table as it is.</summary>
        public string? Script { get; set; }

        // Only after a change or a flush, because new rules count each client's connections from zero.
        public async Task<bool> EnsureAsync(CancellationToken cancellationToken)
        {
            var error = Script is null
                ? null
                : await table.EnsureAsync(Script, rules =>
                    NetworkTool.RunAsync("nft", ["-f", "-"], rules, cancellationToken)
                );
            if (error is not null && error != _lastError)
            {
                logger.LogWarning("Failed to apply firewall rules, so {Consequence}: {Reason}", consequence, error);
            }

            _lastError = error;
            return error is null;
        }
    }
}
