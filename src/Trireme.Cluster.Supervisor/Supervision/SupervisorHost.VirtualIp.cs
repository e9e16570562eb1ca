using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.Supervision.Rollouts;
using Trireme.Cluster.VirtualIp;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>Holds the virtual IP, and moves to another one when the setting changes.</content>
public sealed partial class SupervisorHost
{
    private volatile HeldAddress _held;

    private VirtualIpCheck AddressCheck => new(_directory, _time);

    async Task ISettingsTarget.ExpectVirtualIPAsync(
        MachineConfig? next,
        bool isCommitted,
        CancellationToken cancellationToken
    )
    {
        if (!_config.IsServer)
        {
            return;
        }

        if (next?.VirtualIP is { } expected)
        {
            AddToCertificate(expected);
        }

        // The former address may belong to another device by now, so a server that missed the change does not wait
        // for its turn to give it up. It keeps it while the new one does not work, as after a cancelled rollout.
        var isReplaced =
            isCommitted
            && next is not null
            && !Equals(next.VirtualIP, _config.VirtualIP)
            && (next.VirtualIP is null || await AddressCheck.IsServedAsync(next.VirtualIP, cancellationToken));
        if (isReplaced && _held.Address is { } former)
        {
            _logger.LogInformation("Giving up {Address}, which is no longer the cluster's virtual IP", former);
            await HoldAsync(null, cancellationToken);
        }
        else if (isCommitted && next is null && _held.Address is null)
        {
            await HoldAsync(_config.VirtualIP, cancellationToken);
        }
    }

    private async Task CheckVirtualIpAsync(MachineConfig next, CancellationToken cancellationToken)
    {
        if (next.SpeaksVrrp && _engines.Find(MachineComponents.Keepalived) is null)
        {
            throw new PhaseException("a virtual IP needs the package keepalived: install it on every server");
        }

        if (next is { IsServer: true, VirtualIP: { } address })
        {
            AddToCertificate(address);
            await AddressCheck.AwaitCertificatesAsync(address, _pool, cancellationToken);
        }

        await AddressCheck.EnsureUsableAsync(
            next,
            new LocalSettings(_directory).RestoresVirtualIP(next),
            cancellationToken
        );
    }

    // While servers disagree, the holders of both addresses send clients to every API server.
    private void AddToCertificate(IPAddress address)
    {
        var pki = new PkiDirectory(_directory.Pki, _time, _logger);
        using var present = PemKeyPair.TryLoad(pki.PathOf(ServerCertificates.ApiServer))?.ToCertificate();
        var alternatives = present?.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault();
        var kept = alternatives?.EnumerateIPAddresses().ToList() ?? [];
        var names = _config.CertificateNames();
        var leaves = ServerCertificates.For(
            names with
            {
                EndpointAddresses = [.. names.EndpointAddresses, .. kept, address],
            },
            _config.HoldsStore
        );
        pki.EnsureLeaves(leaves.Where(leaf => leaf.Name == ServerCertificates.ApiServer));
    }

    /// <summary>Reloads the configuration, and serves its virtual IP in place of the former one.</summary>
    private async Task MoveVirtualIpAsync(bool isUndo, CancellationToken cancellationToken)
    {
        // keepalived hands the former address to a server that still has it, while this balancer still serves it.
        if (_units.GetValueOrDefault(MachineComponents.Keepalived).Unit is { } former)
        {
            await former.StopAsync(cancellationToken);
        }

        var formerAddress = _config.VirtualIP;
        await ReleaseAsync(_config, cancellationToken);
        if (MachineConfig.Update(_directory, WithKeepalivedIfNeeded) is { SpeaksVrrp: true } next)
        {
            new KeepalivedConfig(_directory, next).Write();
        }

        Reload();

        // A new controlPlaneEndpoint in the same change renews the certificate, while others still serve this address.
        if (formerAddress is not null)
        {
            AddToCertificate(formerAddress);
        }

        try
        {
            _balancer?.MoveTo(_config.VirtualIP);
        }
        catch (SocketException error)
        {
            throw new PhaseException($"the API balancer cannot listen on {_config.VirtualIP}: {error.Message}", error);
        }

        var keepalived = Units()
            .Where(unit => unit.Name == MachineComponents.Keepalived && !_shutdown.Task.IsCompleted)
            .ToList();
        keepalived.ForEach(unit => unit.Start());
        await HoldAsync(_config.VirtualIP, cancellationToken);
        if (!isUndo && _config.VirtualIP is { } address)
        {
            await _settingsHealth.WaitAsync(_config, keepalived, checksAccess: false, cancellationToken);
            await AddressCheck.AwaitServedAsync(address, cancellationToken);
        }
    }

    private static MachineConfig WithKeepalivedIfNeeded(MachineConfig config) =>
        config with
        {
            Components =
            [
                .. MachineComponents.Order.Where(name =>
                    name == MachineComponents.Keepalived ? config.SpeaksVrrp : config.Components.Contains(name)
                ),
            ],
        };

    private async Task ReleaseAsync(MachineConfig former, CancellationToken cancellationToken)
    {
        await HoldAsync(null, cancellationToken);
        if (former is not { SpeaksVrrp: true, VirtualIP: { } address })
        {
            return;
        }

        // A keepalived that was killed leaves its address. Both commands fail harmlessly if there is nothing to remove.
        if (KeepalivedConfig.InterfaceOf(address) is { } device)
        {
            var prefix = $"{address}/{address.GetAddressBytes().Length * 8}";
            await NetworkTool.RunAsync("ip", ["addr", "del", prefix, "dev", device], null, cancellationToken);
        }

        await NetworkTool.RunAsync("nft", ["delete", "table", "arp", NeighbourRules.Table], null, cancellationToken);
    }

    /// <summary>Makes the loops hold another address or none, and waits until they have let go of the former.</summary>
    private async Task HoldAsync(IPAddress? address, CancellationToken cancellationToken)
    {
        var former = _held;
        if (!Equals(former.Address, address))
        {
            _held = new(address);
            former.Replaced.SetResult();
            await former.Loops.WaitAsync(cancellationToken);
        }
    }

    private async Task HoldVirtualIpAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            var held = _held;
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            var loops = LoopsOf(held.Address).Where(loop => loop.RunsHere);
            held.Loops = Task.WhenAll(loops.Select(loop => _loops.KeepAsync(loop.Name, loop.Run, stop.Token)));
            await held
                .Replaced.Task.WaitAsync(cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await stop.CancelAsync();
            await held.Loops;
        }
    }

    private Loop[] LoopsOf(IPAddress? address)
    {
        if (address is null)
        {
            return [];
        }

        var routed = _config.VirtualIPIsRouted;
        var arp = !routed && address.AddressFamily == AddressFamily.InterNetwork;
        var floats = _config.MovesVirtualIP;
        var outage = new IngressOutage(address, _config.AdvertiseAddress, _pool, _time, _logger)
        {
            IsReadyAsync = async stop => !_config.Runs(BuiltIn.Ingress) || await IsIngressReadyAsync(stop),

            // A provider routes the address here until another server has taken it.
            IsAddressServedAsync = async stop => floats || await AddressCheck.IsServedAsync(address, stop),
        };
        var loopback = new RoutedAddress(address, _pool, _time, _logger)
        {
            StaysWithoutApi = floats && !_config.SpeaksBgp,
            ShouldYield = () => !floats && outage.NeedsMove,
        };
        return
        [
            new("routed virtual IP", routed, loopback.RunAsync),
            new("floating IP", floats, stop =>
                WithEventsAsync((events, end) => FloatAsync(address, outage, events, end), stop)
            ),
            new("virtual IP heartbeat", !routed, stop => BeatAsync(address, outage, stop)),
            new("ingress outage", true, stop => WatchIngressAsync(outage, stop)),
            new("virtual IP announcer", arp, stop => AnnounceAsync(address, stop)),
        ];
    }

    private async Task WatchIngressAsync(IngressOutage outage, CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        await outage.RunAsync(client, cancellationToken);
    }

    private async Task<bool> IsIngressReadyAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(Polling.Tick, _time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            return await SettingsHealth.IngressAsync(stop.Token) is null;
        }
        catch (Exception error) when (error is HttpRequestException || timeout.IsCancellationRequested)
        {
            return false;
        }
    }

    private async Task BeatAsync(IPAddress address, IngressOutage outage, CancellationToken cancellationToken)
    {
        using var kernel = KernelMonitor.Open(_config.ReconcileNetwork, _logger);
        var silent = new SilentAddress(address, _config.AdvertiseAddress, kernel, _time, _logger);
        var keepalived = new KeepalivedConfig(_directory, _config);
        using var watchdog = new KeepalivedWatchdog(keepalived.PulsePath, ReloadKeepalived, _time, _logger);
        var beat = new VirtualIpBeat(keepalived.BeatPath, _pool, silent, watchdog, () => _successor is not null, _time)
        {
            ShouldYield = () => outage.NeedsMove,
        };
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

    private async Task AnnounceAsync(IPAddress address, CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Supervisor);
        await new AddressAnnouncer(address, _config, _pool, client, _time, _logger).RunAsync(cancellationToken);
    }

    /// <summary>The address that this server competes for, and the loops that do it.</summary>
    private sealed class HeldAddress(IPAddress? address)
    {
        public IPAddress? Address => address;

        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task Loops { get; set; } = Task.CompletedTask;
    }
}
