using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Turns;
using Trireme.Cluster.VirtualIp;
using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>Reads <see cref="ClusterFacts"/>, and keeps the list of machines on disk.</summary>
internal sealed class ClusterFactsReader(
    MachineDirectory directory,
    IApiClient client,
    MachineClient machines,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan s_nodesInterval = TimeSpan.FromMinutes(1);

    private ClusterFacts _facts = new();
    private long? _nodesRead;
    private DateTimeOffset? _leaseRenewed;

    /// <summary>Spares reads while it runs.</summary>
    public ObjectWatch<ConfigMap> OrderWatch { get; init; } = RolloutTopic.Upgrade.CreateWatch(time, logger);

    /// <inheritdoc cref="OrderWatch"/>
    public ObjectWatch<ConfigMap> PlanWatch { get; init; } = RolloutTopic.Rotation.CreateWatch(time, logger);

    public async Task<ClusterFacts> ReadAsync(
        MachineConfig config,
        IReadOnlyList<KnownMachine> witnesses,
        CancellationToken cancellationToken
    )
    {
        var isCurrent = await TryAsync(stop => ReadRecordsAsync(config, stop), cancellationToken);
        if (_nodesRead is not { } last || time.GetElapsedTime(last) >= s_nodesInterval)
        {
            isCurrent = isCurrent && await TryAsync(stop => ReadNodesAsync(witnesses, stop), cancellationToken);
            _nodesRead = isCurrent ? time.GetTimestamp() : null;

            // An expired certificate may be the reason why the API does not answer.
            _facts = With(
                config.Name,
                CertificateFacts.Of(CertificateInventory.Read(directory, config, time.GetUtcNow()))
            );
            foreach (var witness in witnesses)
            {
                await TryAsync(stop => ReadWitnessAsync(witness, stop), cancellationToken);
            }
        }

        isCurrent = isCurrent && await TryAsync(ReadOutagesAsync, cancellationToken);
        return isCurrent
            ? _facts with
            {
                IsCurrent = true,
            }
            : _facts with
            {
                Outages = null,
                ObserverProblem = "the API does not answer. Run 'trireme status'.",
            };
    }

    private async Task<bool> TryAsync(
        Func<CancellationToken, Task<ClusterFacts>> read,
        CancellationToken cancellationToken
    )
    {
        try
        {
            _facts = await Deadline.RunAsync(s_timeout, time, read, cancellationToken);
            return true;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            logger.LogDebug("Failed to read the cluster's state for alerts: {Error}", error.Message);
            return false;
        }
    }

    private async Task<ClusterFacts> ReadRecordsAsync(MachineConfig config, CancellationToken cancellationToken)
    {
        var floating = config is { MovesVirtualIP: true, VirtualIP: not null }
            ? await client.FindCachedAsync<ConfigMap>(FloatingRecord.Namespace, FloatingRecord.Name, cancellationToken)
            : null;
        var rollouts = new RolloutSet(
            new(await new RolloutStore(client).PeekAsync(cancellationToken), null, 0),
            await OrderWatch.FindAsync(client, cancellationToken),
            await PlanWatch.FindAsync(client, cancellationToken)
        );
        var latest = rollouts.Record.Latest;
        return _facts with
        {
            Snapshot = await SnapshotRecord.ReadAsync(client, cancellationToken),
            InMaintenance = latest?.Current is { IsInProgress: true } turn ? turn.Machine : null,
            Running = rollouts.Running,
            FloatingProblem = FloatingRecord.Of(floating).Error,
            RebootProblem = rollouts.Record.RebootFailure,
            UpgradeProblem = rollouts.Upgrade is { State: RolloutState.Failed } failed
                ? $"{failed.Message}. Run 'trireme upgrade plan'."
                : null,
            SettingsProblem = SettingsProblemOf(latest, time.GetUtcNow()),
        };
    }

    private async Task<ClusterFacts> ReadOutagesAsync(CancellationToken cancellationToken)
    {
        // Cached reads cost etcd nothing, and a stale cache shows as a Lease that is not renewed.
        var lease = await client.FindCachedAsync<Lease>(
            OutageReport.Namespace,
            "kube-controller-manager",
            cancellationToken
        );
        var report = OutageReport.Of(
            await client.FindCachedAsync<ConfigMap>(OutageReport.Namespace, OutageReport.Name, cancellationToken)
        );
        var isRenewed = lease?.Spec?.RenewTime != _leaseRenewed;
        var isFromLeader = report is not null && report.Observer == lease?.Spec?.HolderIdentity;
        _leaseRenewed = lease?.Spec?.RenewTime;
        var problem = (isRenewed, isFromLeader) switch
        {
            (false, _) => "no controller manager leads, so failed pods are not replaced either",

            // The older release leads during an upgrade, and may not write reports.
            (_, false) when _facts.Running?.Kind != Rollout.Upgrade =>
                "the leading controller manager does not report on them",
            _ => null,
        };
        return _facts with
        {
            Outages = isRenewed && isFromLeader ? report?.Outages : null,
            ObserverProblem = problem is null ? null : $"{problem}. Run 'trireme logs controller-manager'.",
        };
    }

    // After a complete rollback nothing is left to fix, so the alert ends by itself.
    private static string? SettingsProblemOf(Rollout? rollout, DateTimeOffset now)
    {
        if (rollout is not { Kind: Rollout.Settings, State: RolloutState.Failed })
        {
            return null;
        }

        var isUndone =
            rollout.RevertArgument is not null
            && (!rollout.IsReverting || rollout.Turns.All(turn => turn.Phase == TurnPhase.Done));
        var isOld = now - rollout.Turns.Max(turn => turn.Since) > TimeSpan.FromHours(1);
        return isUndone && isOld ? null : rollout.Message;
    }

    private async Task<ClusterFacts> ReadNodesAsync(
        IReadOnlyList<KnownMachine> witnesses,
        CancellationToken cancellationToken
    )
    {
        // The limit is for load tests with thousands of simulated nodes.
        var nodes = (await client.ListAsync<Node>(null, new ListOptions { Limit = 250 }, cancellationToken)).Items;
        try
        {
            KnownMachine.Save(directory, KnownMachine.Of(nodes).Concat(witnesses));
        }
        catch (IOException error)
        {
            logger.LogDebug("Failed to save the list of machines: {Error}", error.Message);
        }

        var certificates = _facts.Certificates.Where(known => witnesses.Any(w => w.Name == known.Key)).ToDictionary();
        foreach (var node in nodes)
        {
            certificates[node.Metadata.Name ?? ""] = CertificateFacts.Of(node);
        }

        var servers = KnownMachine.Of(nodes).Count(machine => machine.IsServer);
        return _facts with { Certificates = certificates, Servers = servers };
    }

    private async Task<ClusterFacts> ReadWitnessAsync(KnownMachine witness, CancellationToken cancellationToken)
    {
        var json = await machines.ReadAsync(
            witness.Address,
            DiagnosticsServer.CertificatesPath,
            null,
            s_timeout,
            cancellationToken
        );
        return With(witness.Name, MachineClient.Parse(json, DiagnosticsJson.Default.CertificateFacts));
    }

    private ClusterFacts With(string machine, CertificateFacts found) =>
        _facts with
        {
            Certificates = new Dictionary<string, CertificateFacts>(_facts.Certificates) { [machine] = found },
        };
}
