using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Images;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Supervision.Datastore;
using Trireme.Cluster.Supervision.HostSystem;

namespace Trireme.Cluster.Supervision;

/// <content>What each of the supervisor's loops is given.</content>
public sealed partial class SupervisorHost
{
    private readonly Dictionary<string, ApiClient> _clients = [];

    private async Task TendStoreAsync(CancellationToken cancellationToken)
    {
        using var machines = new Diagnostics.MachineClient(_directory, _time);
        var room = new StoreRoom(_config.EtcdQuotaBytes, () => ConnectGuarded("the etcd database is near its quota"), _time, _logger)
        {
            ReadDisk = new Diagnostics.MemberDisks(_directory, () => _config, machines).ReadAsync,
        };
        await WithEventsAsync(
            (events, stop) => new StoreUpkeep(_directory, _endpoints, () => _config, room, events, _time, _logger) { Members = () => _members.Members }.RunAsync(stop),
            cancellationToken);
    }

    private DisruptionGate AutomaticGate() => DisruptionGate.Of(_directory, _config, _time, _logger, isAutomatic: true);

    private IEtcdMembers ConnectGuarded(string cause) => AutomaticGate().Guard(EtcdMembers.Connect(_directory, _config.AdvertiseAddress, _time), cause);

    private async Task<bool> RestartEtcdAsync(DisruptionKind kind, string cause, CancellationToken cancellationToken)
    {
        if (_units.GetValueOrDefault(MachineComponents.Etcd).Unit is not { } etcd)
        {
            return false;
        }

        var request = new DisruptionRequest(kind, MachineRecord.Of(_directory, _config), cause);
        var verdict = await AutomaticGate().RunAsync(request, etcd.RestartAsync, cancellationToken);
        if (!verdict.IsAllowed)
        {
            _logger.LogWarning("The restart of etcd ({Cause}) is postponed: {Reason}", cause, verdict.Message);
        }

        // A removed member has nothing to restart, and must not hold up a CA rotation.
        return verdict.IsAllowed || verdict.Reason == VerdictReason.NotAMember;
    }

    private Task ServeControlSocketAsync(CancellationToken cancellationToken) =>
        new ControlServer(_directory.SupervisorSocket, HandleAsync, _logger).RunAsync(cancellationToken);

    private Task ProtectMachineAsync(CancellationToken cancellationToken) =>
        new MachineProtection(_directory, () => _config, _time, _logger).RunAsync(cancellationToken);

    private Task ImportImagesAsync(CancellationToken cancellationToken) =>
        new ContainerdImages(_engines.Find("ctr") ?? "ctr", _directory.ContainerdSocket)
            .WatchAsync(Path.Combine(_directory.Root, "images", "trireme.tar"), _time, cancellationToken);

    private Task WatchLeaderDiskAsync(CancellationToken cancellationToken) =>
        new SlowLeaderWatch(() => ConnectGuarded("the leader's disk is slow"), () => MachineRecord.Of(_directory, _config), _time, _logger)
            .RunAsync(() => _members.Members, cancellationToken);

    private Task WatchPeerPortAsync(CancellationToken cancellationToken) =>
        new PeerPortWatch(stop => RestartEtcdAsync(DisruptionKind.Restart, "its peer port accepts no connections", stop), _time, _logger)
            .RunAsync(_directory, () => _config.AdvertiseAddress, cancellationToken);

    private async Task WithEventsAsync(Func<IEventRecorder, CancellationToken, Task> run, CancellationToken cancellationToken)
    {
        // Nodes may write events. The supervisor's own certificate needs no right for it.
        using var client = CreateClient(ServerCertificates.KubeletClient);
        var events = new EventRecorder(client, "trireme-supervisor", _config.Name, _logger, _time);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var writing = events.RunAsync(end.Token);
        try
        {
            await run(events, cancellationToken);
        }
        finally
        {
            await end.CancelAsync();
            await writing;
        }
    }

    // One connection per certificate, not per loop: each is pinged, and needs a TLS handshake after every failover.
    private ApiClient CreateClient(string certificate)
    {
        lock (_clients)
        {
            if (!_clients.TryGetValue(certificate, out var client))
            {
                var pki = new PkiDirectory(_directory.Pki, _time, _logger);
                _clients[certificate] = client = CertificateClient.Create(pki, certificate, [ApiBalancer.LocalUrl], "cluster", _loggerFactory, _time);
            }

            return client.Share();
        }
    }

    private void CloseClients()
    {
        lock (_clients)
        {
            foreach (var client in _clients.Values)
            {
                client.Dispose();
            }

            _clients.Clear();
        }
    }
}
