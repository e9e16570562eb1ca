using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.Cluster.Daemons;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Members;

/// <summary>Keeps this machine's Ceph files and daemons as the leader assigns them, and reports on them.</summary>
/// <param name="machine">This machine.</param>
/// <param name="client">Has the node's identity.</param>
/// <param name="admin">Null on a worker.</param>
/// <param name="supervisor">Runs the daemons.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">Gets each new error.</param>
internal sealed class NodeAgent(
    AgentMachine machine,
    IApiClient client,
    IApiClient? admin,
    IDaemonSupervisor supervisor,
    TimeProvider time,
    ILogger logger
)
{
    private readonly CephDirectory _directory = machine.Directory;
    private readonly LocalDaemons _daemons = new(machine.Directory, supervisor);
    private readonly LocalMembership _membership = new(machine, isServer: admin is not null, supervisor);
    private readonly ObjectWatch<Node> _node = new(null, machine.Name, time, logger);
    private readonly ObjectWatch<Secret> _shared = new(
        StorageRecords.Namespace,
        StorageSecrets.ClusterName,
        time,
        logger
    );
    private readonly ObjectWatch<Secret> _assignment = new(
        StorageRecords.Namespace,
        ReplicatedStorage.NodeSecretPrefix + machine.Name,
        time,
        logger
    );
    private readonly ChangeGate _changes = new(TimeSpan.FromSeconds(15), time);
    private string? _lastError;

    /// <summary>Publishes the leader's findings about this node, or else <see cref="ClientProblem"/>.</summary>
    public NodeProblemReporter Problems { get; } = new(machine.Name, client, time, logger);

    public Func<NodeProblem?> ClientProblem { get; init; } = static () => null;

    /// <inheritdoc cref="Assignment.SuspendedOsds"/>
    public int[]? SuspendedOsds { get; private set; }

    private LocalDisks Disks => new(_directory, _daemons, time, logger);

    /// <summary>While it runs, rounds make no requests unless something changes.</summary>
    public Task WatchAsync(CancellationToken cancellationToken) =>
        Loops.RunTogetherAsync(
            cancellationToken,
            stop => _node.RunAsync(client, stop),
            stop => _assignment.RunAsync(client, stop),
            stop => admin is null ? Task.CompletedTask : _shared.RunAsync(admin, stop)
        );

    /// <summary>One round of work. A step that fails is reported, and does not hold up the others.</summary>
    /// <returns>Whether the report changed.</returns>
    public async Task<bool> RoundAsync(CancellationToken cancellationToken)
    {
        var shared = admin is null ? _assignment.Current : _shared.Current;
        var files = FileStamp.Of(_directory.Root);
        if (_changes.IsUnchanged(_node.Current, _assignment.Current, shared, files, $"{ClientProblem()}"))
        {
            return false;
        }

        string? error = null;
        Func<CancellationToken, Task>[] steps =
        [
            _membership.ResumeAsync,
            ShareClusterAsync,
            ApplyAsync,
            FetchAdminKeyAsync,
            stop => DaemonMemory.RecordAsync(_directory, stop),
        ];
        foreach (var step in steps)
        {
            try
            {
                await step(cancellationToken);
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                error ??= e.Message;
            }
        }

        if (error is not null && error != _lastError)
        {
            logger.LogWarning("Failed to update this machine's storage: {Error}", error);
        }

        _lastError = error;
        return await ReportAsync(error, cancellationToken);
    }

    /// <summary>Keeps the newer of a server's and the API's record in both, so that either can be lost.</summary>
    private async Task ShareClusterAsync(CancellationToken cancellationToken)
    {
        if (admin is null)
        {
            return;
        }

        var type = MembersJson.Default.CephCluster;
        var secret = await _shared.FindAsync(admin, cancellationToken);
        var shared = StorageSecrets.Read(secret, type);
        if (
            NodeState.LoadCluster(_directory) is { MonitorKey: not null } own
            && (shared is null || own.Supersedes(shared))
        )
        {
            await StorageSecrets.WriteAsync(admin, StorageSecrets.ClusterName, secret, own, type, cancellationToken);
            logger.LogWarning("Restored the API's record of {Cluster} from this machine", own);
        }
        else if (shared is not null)
        {
            await _membership.AdoptAsync(shared, cancellationToken);
        }
    }

    private async Task ApplyAsync(CancellationToken cancellationToken)
    {
        var state = NodeState.Load(_directory);
        SuspendedOsds ??= state.SuspendedOsds;
        var secret = await _assignment.FindAsync(client, cancellationToken);
        if (
            StorageSecrets.Read(secret, MembersJson.Default.Assignment) is not { } assignment
            || !await _membership.AcceptAsync(assignment, state, cancellationToken)
        )
        {
            return;
        }

        if (assignment.HasQuorum)
        {
            AcceptFindings(assignment);
        }

        (state with { Sequence = assignment.Sequence, SuspendedOsds = SuspendedOsds }).Save(_directory);
        var entity = CephDirectory.ClientEntity(machine.Name);
        if (assignment.Keys.TryGetValue(entity, out var key))
        {
            LocalDaemons.EnsureKeyring(_directory.ClientKeyring, entity, key);
        }

        await _membership.ApplyAsync(assignment, cancellationToken);
        if (assignment.HasQuorum)
        {
            await ApplyStatelessAsync(CephDaemon.Manager, assignment, cancellationToken);
            await ApplyStatelessAsync(CephDaemon.Mds, assignment, cancellationToken);
            await Disks.ApplyAsync(assignment, cancellationToken);
        }

        await _membership.RestartOutdatedAsync(assignment, cancellationToken);
    }

    private void AcceptFindings(Assignment assignment)
    {
        SuspendedOsds = assignment.SuspendedOsds;

        // A broken link explains failing clients, and those matter more to this node's pods than its disks do.
        var isCutOff = assignment.Problem?.Reason == NodeProblems.LinkBroken;
        Problems.Set(NodeProblems.Storage, isCutOff ? assignment.Problem : ClientProblem() ?? assignment.Problem);
    }

    private Task ApplyStatelessAsync(string type, Assignment assignment, CancellationToken cancellationToken)
    {
        var daemon = CephDaemon.OfNode(type, machine.Name);
        if (!assignment.Keys.TryGetValue(daemon.Entity, out var key))
        {
            return _daemons.DeleteAsync(daemon, cancellationToken);
        }

        // A daemon reads its key only at startup, and a node that returns after a revocation gets a new one.
        var isNewKey = LocalDaemons.EnsureKeyring(daemon.KeyringIn(_directory), daemon.Entity, key);
        return isNewKey && File.Exists(daemon.MarkerIn(_directory))
            ? supervisor.RestartAsync(daemon, cancellationToken)
            : _daemons.EnableAsync(daemon, cancellationToken);
    }

    private async Task FetchAdminKeyAsync(CancellationToken cancellationToken)
    {
        var isNeeded = admin is not null && !File.Exists(_directory.AdminKeyring) && CephPrograms.HasClient;
        if (!isNeeded || NodeState.LoadCluster(_directory) is not { MonitorKey: not null } cluster)
        {
            return;
        }

        // The first quorum may be waiting for this machine's monitor.
        if (cluster.Epoch == 0 && cluster.HasMonitor(machine.Name) && !_membership.HasMonitor)
        {
            return;
        }

        using var ceph = new CephClient(new(_directory.Config, CephKeys.MonitorEntity, _directory.MonitorKeyring));
        var key = await CephKeys.GetAsync(ceph, CephDirectory.AdminEntity, cancellationToken);
        LocalDaemons.EnsureKeyring(_directory.AdminKeyring, CephDirectory.AdminEntity, key);
    }

    private async Task<NodeReport> SurveyAsync(string? error, CancellationToken cancellationToken)
    {
        var disks = await Disks.SurveyAsync(cancellationToken);
        var report = await _membership.SurveyAsync(error, cancellationToken);
        var version = report.CephVersion;
        var knowsNewKeys = CephVersion.Parse(version)?.HasNewKeys;
        var hasNewKey = CephVersion.HasNewKey(_directory.ClientKeyring);
        if ((hasNewKey, knowsNewKeys) is (true, false))
        {
            error ??=
                $"Ceph {version} cannot read this cluster's keys: install at least {CephVersion.FirstWithNewKeys}";
        }

        return report with
        {
            Disks = disks,
            MissingMountPackages = CephPrograms.MissingMountPackages(hasNewKey ?? knowsNewKeys ?? false),
            Error = error,
        };
    }

    private async Task<bool> ReportAsync(string? error, CancellationToken cancellationToken)
    {
        NodeReport report;
        try
        {
            report = await SurveyAsync(error, cancellationToken);
        }
        catch (ConfigurationException e)
        {
            // The daemons keep running without the damaged file, so nothing else would reveal it.
            var node = await client.GetAsync<Node>(null, machine.Name, cancellationToken);
            if (StorageRecords.ReportOf(node) is not { } last)
            {
                throw;
            }

            report = last with { Error = e.Message };
        }

        var json = JsonSerializer.Serialize(report, MembersJson.Default.NodeReport);
        var own = _node.Current?.Value ?? await client.GetAsync<Node>(null, machine.Name, cancellationToken);
        var annotations = own.Metadata.Annotations ?? [];
        var isWanted = report.Fsid is not null || annotations.ContainsKey(StorageRecords.AgentAnnotation);
        var isPublished = annotations.GetValueOrDefault(StorageRecords.ReportAnnotation) == json;

        // Nothing announces a package that is installed, or a disk that is plugged in again.
        var awaitsOperator =
            report is not { Error: null, MissingPackages: [] } || report.Disks.Any(d => d.State == DiskState.Missing);
        if (isPublished && !awaitsOperator)
        {
            _changes.Settle();
        }

        return isWanted
            && !isPublished
            && await new NodeFacts(client, machine.Name).SayAsync(
                new Dictionary<string, string?> { [StorageRecords.ReportAnnotation] = json },
                cancellationToken
            );
    }
}
