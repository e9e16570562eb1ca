using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.VirtualIp;
using Trireme.Component.Kernel;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the loops for the virtual IP and the firewall rules.</content>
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

    private Task RouteVirtualIpAsync(CancellationToken cancellationToken) =>
        new RoutedAddress(_config.VirtualIP!, _pool, _time, _logger).RunAsync(cancellationToken);

    private async Task BeatAsync(CancellationToken cancellationToken)
    {
        using var kernel = KernelMonitor.Open(_config.ReconcileNetwork, _logger);
        var silent = new SilentAddress(_config.VirtualIP!, _config.AdvertiseAddress, kernel, _logger);
        var path = new KeepalivedConfig(_directory, _config).BeatPath;
        await new VirtualIpBeat(path, _pool, silent, () => _successor is not null, _time).RunAsync(cancellationToken);
    }

    private async Task AnnounceAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Supervisor);
        await new AddressAnnouncer(_config.VirtualIP!, _config, _pool, client, _time, _logger).RunAsync(
            cancellationToken
        );
    }
}
