using Trireme.Cluster.Membership;
using Trireme.Cluster.VirtualIp;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the loops for BGP and the firewall rules.</content>
public sealed partial class SupervisorHost
{
    private Task GuardEtcdPortsAsync(CancellationToken cancellationToken) =>
        new StorePortGuard(_endpoints, () => _config, _time, _logger).RunAsync(cancellationToken);

    private Task WatchOffersAsync(CancellationToken cancellationToken) =>
        OfferWatch.RunAsync(
            () => _units.ContainsKey(MachineComponents.Proxy),
            () => _config.ProxyHealthPort,
            _time,
            _logger,
            cancellationToken
        );
}
