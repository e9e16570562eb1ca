using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.Client.LeaderElection;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Links;
using Trireme.Cluster.Members;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Sides;
using Trireme.Cluster.Supervision.Monitoring;
using Trireme.Component.Fencing;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;
using Trireme.Component.Reachability;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <summary>A loop of the storage agent, which is given clients for the API and for Ceph.</summary>
public sealed record StoragePart(string Name, Func<IApiClient, CephClient, CancellationToken, Task> Run);

/// <summary>Runs the parts of <c>trireme storage-agent</c>. A part that fails is restarted alone.</summary>
public sealed class StorageAgentHost(
    MachineDirectory directory,
    MachineConfig config,
    ILoggerFactory loggers,
    TimeProvider time
)
{
    private static readonly TimeSpan s_busyInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_idleInterval = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan s_busyDuration = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan s_witnessInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_noWitnessInterval = TimeSpan.FromSeconds(20);

    // The first leader starts when storage is being enabled, and a witness's first assignment should not wait.
    private static readonly TimeSpan s_witnessSetup = TimeSpan.FromMinutes(2);

    private readonly CephDirectory _ceph = new(directory);
    private readonly ILogger _logger = loggers.CreateLogger("Storage");
    private readonly LoopKeeper _loops = new(time, loggers.CreateLogger("Storage"));

    /// <summary>Runs on every node, with the node's identities.</summary>
    public required StoragePart NodePart { get; init; }

    /// <summary>What <see cref="NodePart"/> has found wrong with this node's Ceph clients.</summary>
    public required Func<NodeProblem?> ClientProblem { get; init; }

    /// <summary>Run on the elected server, as administrator.</summary>
    public required IReadOnlyList<StoragePart> LeaderParts { get; init; }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        // A second agent could carry out a disk request twice.
        using var held = PrivateFile.Lock(Path.Combine(directory.Run, $"{CephComponents.Agent}.lock"));
        using var node = CreateClient(ServerCertificates.KubeletClient);
        using var admin = config.IsServer ? CreateClient(ServerCertificates.Admin) : null;
        using var ceph = new CephClient(
            new(_ceph.Config, CephDirectory.ClientEntity(config.Name), _ceph.ClientKeyring)
        );
        var machine = new AgentMachine(_ceph, config.Name, config.AdvertiseAddress, BootClock.ReadBootId());
        var agent = new NodeAgent(
            machine,
            node.Confirmed(),
            admin?.Confirmed(),
            new SupervisedDaemons(directory),
            time,
            _logger
        )
        {
            ClientProblem = ClientProblem,
        };
        var verdicts = new VerdictFile(VerdictFile.DefaultPath, time);
        var links = new LinkWatch(_ceph, machine.Address, () => verdicts.Current.UnreachableHosts, time, _logger);
        using var addresses = new AddressView(StaleConnections.ListAddresses);
        var guard = new SuspensionGuard(_ceph, ceph, _logger);
        var sessions = new MdsSessions(_ceph.MdsSocket, _logger);
        await Task.WhenAll(
            KeepAsync(NodePart, node, ceph, cancellationToken),
            _loops.KeepAsync("links", links.RunAsync, cancellationToken),
            _loops.KeepAsync("watches", agent.WatchAsync, cancellationToken),
            _loops.KeepAsync("node conditions", agent.Problems.RunAsync, cancellationToken),
            _loops.KeepAsync(
                "suspended disks",
                stop => RepeatAsync(token => guard.RoundAsync(agent.SuspendedOsds ?? [], token), stop),
                cancellationToken
            ),
            _loops.KeepAsync(
                "sessions of former managers",
                stop => RepeatAsync(token => sessions.StopWaitingForFormerManagersAsync(ceph, token), stop),
                cancellationToken
            ),
            _loops.KeepAsync(
                "metrics server",
                stop => LoopbackMetrics.ServeAsync(Ports.StorageMetrics, new(), loggers, time, stop),
                cancellationToken
            ),
            _loops.KeepAsync("local daemons", stop => RepeatAsync(agent.RoundAsync, stop), cancellationToken),
            _loops.KeepAsync(
                "stale connections",
                stop => RepeatAsync(new StaleConnections(addresses).ResetAsync, stop),
                cancellationToken
            ),
            admin is null
                ? Task.CompletedTask
                : _loops.KeepAsync("election", stop => CampaignAsync(admin, stop), cancellationToken)
        );
    }

    private async Task CampaignAsync(IApiClient admin, CancellationToken cancellationToken)
    {
        await UntilAsync(() => CephPrograms.HasClient, cancellationToken);
        var options = new LeaderElectionOptions
        {
            Name = "trireme-storage",
            Identity = LeaderElectionOptions.NewIdentity(config.Name),

            // Outlasts an etcd election, which would otherwise interrupt a backup.
            LeaseDuration = TimeSpan.FromSeconds(8),
            RenewDeadline = TimeSpan.FromSeconds(6),
            RetryPeriod = TimeSpan.FromSeconds(2),
        };
        var elector = new LeaderElector(admin, options, _logger, time);
        await elector.RunAsync(stop => LeadAsync(admin.InTerm(() => elector.Term), stop), cancellationToken);
    }

    private async Task LeadAsync(IApiClient client, CancellationToken cancellationToken)
    {
        using var ceph = new CephClient(new(_ceph.Config, CephDirectory.AdminEntity, _ceph.AdminKeyring));
        var leader = new MembershipLeader(client.Confirmed(), ceph, ThroughGateAsync, time, _logger)
        {
            IsClusterOff = () => PauseMarker.ShutdownIn(_ceph.Machine) is not null,
        };
        var membership = _loops.KeepAsync(
            "membership",
            stop => Loops.RunTogetherAsync(stop, leader.WatchAsync, token => RepeatAsync(leader.RoundAsync, token)),
            cancellationToken
        );
        var witnesses = _loops.KeepAsync("witnesses", stop => RelayWitnessesAsync(client, stop), cancellationToken);
        await Task.WhenAll([
            .. LeaderParts.Select(part => KeepAsync(part, client, ceph, cancellationToken)),
            membership,
            witnesses,
        ]);
    }

    private async Task RelayWitnessesAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        while (true)
        {
            try
            {
                if (config.ExternalEtcd.IsUsed)
                {
                    await WitnessRecords.WriteAsync(client, [], cancellationToken);
                    await Task.Delay(Timeout.InfiniteTimeSpan, time, cancellationToken);
                }

                // After a failure it is opened again, with the current certificates.
                await using var etcd = EtcdMembers.OpenStore(directory, config.AdvertiseAddress, time);
                var relay = new WitnessRelay(client, new(etcd), ReadMembers, config.AdvertiseAddress, time);
                while (true)
                {
                    var isUsed =
                        await relay.RoundAsync(cancellationToken) || time.GetElapsedTime(started) < s_witnessSetup;
                    await Polling.NextAsync(isUsed ? s_witnessInterval : s_noWitnessInterval, time, cancellationToken);
                }
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                _logger.LogDebug("Failed to relay the witnesses' reports: {Error}", e.Message);
                await Polling.NextAsync(s_witnessInterval, time, cancellationToken);
            }
        }

        IEnumerable<IPAddress> ReadMembers() =>
            KnownEndpoints.Load(directory).EtcdServers.Select(url => IPAddress.Parse(new Uri(url).IdnHost));
    }

    private async Task<string?> ThroughGateAsync(
        string node,
        string cause,
        bool isAutomatic,
        Func<CancellationToken, Task> action,
        CancellationToken cancellationToken
    )
    {
        // A cluster on an external etcd has no gate. The election still keeps these actions apart.
        if (config.ExternalEtcd.IsUsed)
        {
            await action(cancellationToken);
            return null;
        }

        var gate = DisruptionGate.Of(directory, config, time, _logger, isAutomatic: isAutomatic);
        var verdict = await gate.RunAsync(DisruptionRequest.ForStorage(node, cause), action, cancellationToken);
        return verdict.IsAllowed ? null : verdict.Message;
    }

    private Task KeepAsync(StoragePart part, IApiClient client, CephClient ceph, CancellationToken cancellationToken) =>
        _loops.KeepAsync(
            part.Name,
            async stop =>
            {
                await UntilAsync(() => File.Exists(ceph.Credentials.KeyringFile), stop);
                await Task.Run(() => part.Run(client, ceph, stop), stop);
            },
            cancellationToken
        );

    /// <summary>Repeats a round, more often for a while after it has reported work.</summary>
    private async Task RepeatAsync(Func<CancellationToken, Task<bool>> round, CancellationToken cancellationToken)
    {
        var lastBusy = time.GetTimestamp();
        string? lastError = null;
        while (true)
        {
            try
            {
                lastBusy = await Task.Run(() => round(cancellationToken), cancellationToken)
                    ? time.GetTimestamp()
                    : lastBusy;
                lastError = null;
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                _logger.Log(e.Message == lastError ? LogLevel.Debug : LogLevel.Warning, "Retrying: {Error}", e.Message);
                lastError = e.Message;
            }

            var isBusy = time.GetElapsedTime(lastBusy) < s_busyDuration;
            await Polling.NextAsync(isBusy ? s_busyInterval : s_idleInterval, time, cancellationToken);
        }
    }

    private async Task UntilAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        while (!condition())
        {
            await Task.Delay(s_busyInterval, time, cancellationToken);
        }
    }

    private ApiClient CreateClient(string certificate) =>
        CertificateClient.Create(
            new PkiDirectory(directory.Pki, time, _logger),
            certificate,
            [ApiBalancer.LocalUrl],
            CephComponents.Agent,
            loggers,
            time
        );
}
