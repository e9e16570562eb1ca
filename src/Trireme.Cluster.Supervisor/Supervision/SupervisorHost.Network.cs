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
        var keepalived = new KeepalivedConfig(_directory, _config);
        using var watchdog = new KeepalivedWatchdog(keepalived.PulsePath, ReloadKeepalived, _time, _logger);
        var beat = new VirtualIpBeat(keepalived.BeatPath, _pool, silent, watchdog, () => _successor is not null, _time);
        await beat.RunAsync(cancellationToken);
    }

    // Unlike a restart, a reload keeps the virtual IP where it is.
    private void ReloadKeepalived()
    {
        if (new KeepalivedConfig(_directory, _config).CanReload)
        {
            lock (_reload)
            {
                ConfigureKeepalived();
            }

            ProcessLauncher.Recall(_directory.PidFileOf(MachineComponents.Keepalived))?.Send(Signal.Hangup);
        }
    }

    private async Task AnnounceAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Supervisor);
        await new AddressAnnouncer(_config.VirtualIP!, _config, _pool, client, _time, _logger).RunAsync(
            cancellationToken
        );
    }
}
