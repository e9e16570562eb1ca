using Microsoft.Extensions.Logging;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Networking;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.VirtualIp;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the loops for BGP, the firewall rules and the HTTP proxy.</content>
public sealed partial class SupervisorHost
{
    private Task GuardPortsAsync(CancellationToken cancellationToken) =>
        new PortGuard(_endpoints, () => _config, _time, _logger).RunAsync(cancellationToken);

    private async Task FollowServiceCidrsAsync(CancellationToken cancellationToken)
    {
        await _unitsStarted.Task.WaitAsync(cancellationToken);
        using var client = CreateClient(ServerCertificates.KubeletClient);
        var watch = new ServiceCidrWatch(client, _time, _logger);
        await watch.RunAsync(() => _config.OutboundProxy().IsSet, BypassProxyAsync, cancellationToken);
    }

    // Only containerd restarts for this: it pulls from registries by their cluster IP, and containers outlive it.
    private async Task BypassProxyAsync(string? ranges, CancellationToken cancellationToken)
    {
        if (ranges != _config.AddedServiceCidrs)
        {
            Note(config => config with { AddedServiceCidrs = ranges });
            Reload();
        }

        if (
            ranges is not null
            && _units.GetValueOrDefault(MachineComponents.Containerd).Unit is { } containerd
            && containerd.Spec.Environment.TryGetValue("NO_PROXY", out var wanted)
            && containerd.Observe().Process is { } process
            && !ProcessLauncher.IsPreparing(process)
            && process.Lacks("NO_PROXY", wanted)
        )
        {
            _logger.LogInformation("Restarting containerd, so that it reaches {Ranges} without the proxy", ranges);
            await RestartForSettingsAsync(containerd, isUndo: false, cancellationToken);
        }
    }

    private Task WatchOffersAsync(CancellationToken cancellationToken) =>
        OfferWatch.RunAsync(
            () => _units.ContainsKey(MachineComponents.Proxy),
            () => _config.ProxyHealthPort,
            _time,
            _logger,
            cancellationToken
        );
}
