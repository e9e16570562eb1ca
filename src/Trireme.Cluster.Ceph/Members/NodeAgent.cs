using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.Cluster.Daemons;
using Trireme.Component.Lifetime;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Members;

/// <summary>The machine on which an agent runs.</summary>
internal sealed record AgentMachine(CephDirectory Directory, string Name, IPAddress Address, string BootId);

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
    private readonly CephPrograms _programs = new();
    private readonly long _memory = MachineResources.Capacity().MemoryBytes;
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

    private MonitorStore Store => new(_directory, machine.Name, _daemons);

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
            ResumeAsync,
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

    private string TokenOf(NodeState state) => $"{state.Id:N}/{machine.BootId}";

    private async Task ResumeAsync(CancellationToken cancellationToken)
    {
        if (NodeState.LoadCluster(_directory) is { } cluster)
        {
            WriteFiles(cluster);
            await Store.ResumeAsync(cluster, cancellationToken);
        }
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
            await AdoptAsync(shared, cancellationToken);
        }
    }

    /// <returns>False if this machine knows a newer record.</returns>
    private async Task<bool> AdoptAsync(CephCluster cluster, CancellationToken cancellationToken)
    {
        var own = NodeState.LoadCluster(_directory);
        if (own is not null && own.Fsid != cluster.Fsid)
        {
            await LeaveAsync(own, cluster, cancellationToken);
            own = null;
        }

        if (own?.Epoch > cluster.Epoch)
        {
            return false;
        }

        var keepsKey = admin is not null || Store.Exists;
        cluster = cluster with { MonitorKey = cluster.MonitorKey ?? (keepsKey ? own?.MonitorKey : null) };
        NodeState.SaveCluster(_directory, cluster);
        WriteFiles(cluster);

        // A daemon learns new monitors only from the old ones.
        if (own is not null && !own.Monitors.Intersect(cluster.Monitors).Any())
        {
            foreach (var daemon in CephDaemon.Enabled(_directory).Where(d => d.Type != CephDaemon.Monitor))
            {
                await supervisor.RestartAsync(daemon, cancellationToken);
            }
        }

        return true;
    }

    private async Task LeaveAsync(CephCluster own, CephCluster next, CancellationToken cancellationToken)
    {
        if (!next.Supersedes(own) || NodeState.Load(_directory).Disks.Any(d => d.State == DiskState.Ready))
        {
            throw new PhaseException($"{_directory.Root} belongs to {own}, not to {next}, and is left as it is");
        }

        await Store.RetireAsync(cancellationToken);
        File.Delete(_directory.AdminKeyring);
        File.Delete(_directory.ClientKeyring);
    }

    private void WriteFiles(CephCluster cluster)
    {
        LocalDaemons.EnsureFile(_directory.Config, CephConfig.Render(_directory, cluster, machine.Address));
        ManagerPython.WriteTo(_directory.Root);
        if (cluster.MonitorKey is { } key)
        {
            var keyring = $"[{CephKeys.MonitorEntity}]\nkey = {key}\ncaps mon = \"allow *\"\n";
            LocalDaemons.EnsureFile(_directory.MonitorKeyring, keyring);
        }
        else
        {
            File.Delete(_directory.MonitorKeyring);
        }

        if (admin is null)
        {
            File.Delete(_directory.AdminKeyring);
        }
    }

    private async Task ApplyAsync(CancellationToken cancellationToken)
    {
        var state = NodeState.Load(_directory);
        SuspendedOsds ??= state.SuspendedOsds;
        var secret = await _assignment.FindAsync(client, cancellationToken);
        if (
            StorageSecrets.Read(secret, MembersJson.Default.Assignment) is not { } assignment
            || assignment.Token != TokenOf(state)
            || assignment.Sequence < state.Sequence
            || !await AdoptAsync(assignment.Cluster, cancellationToken)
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

        if (assignment.CreatesMonitor)
        {
            await Store.EnsureAsync(assignment.Cluster, cancellationToken);
        }
        else if (assignment.HasQuorum && !assignment.Cluster.HasMonitor(machine.Name))
        {
            await Store.RetireAsync(cancellationToken);
        }

        if (assignment.HasQuorum)
        {
            await ApplyStatelessAsync(CephDaemon.Manager, assignment, cancellationToken);
            await ApplyStatelessAsync(CephDaemon.Mds, assignment, cancellationToken);
            await Disks.ApplyAsync(assignment, cancellationToken);
        }

        if (CephDaemon.Enabled(_directory).Find(d => Describe(d) == assignment.Restart) is { } outdated)
        {
            await supervisor.RestartAsync(outdated, cancellationToken);
        }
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
        if (cluster.Epoch == 0 && cluster.HasMonitor(machine.Name) && !Store.Exists)
        {
            return;
        }

        using var ceph = new CephClient(new(_directory.Config, CephKeys.MonitorEntity, _directory.MonitorKeyring));
        var key = await CephKeys.GetAsync(ceph, CephDirectory.AdminEntity, cancellationToken);
        LocalDaemons.EnsureKeyring(_directory.AdminKeyring, CephDirectory.AdminEntity, key);
    }

    private DaemonReport Describe(CephDaemon daemon) =>
        new(daemon.Type, daemon.Id) { OutdatedPid = supervisor.FindOutdated(daemon) };

    private async Task<NodeReport> SurveyAsync(string? error, CancellationToken cancellationToken)
    {
        var state = NodeState.Load(_directory);
        var disks = await Disks.SurveyAsync(cancellationToken);
        var version = await _programs.VersionAsync(cancellationToken);
        var knowsNewKeys = CephVersion.Parse(version)?.HasNewKeys;
        var hasNewKey = CephVersion.HasNewKey(_directory.ClientKeyring);
        if ((hasNewKey, knowsNewKeys) is (true, false))
        {
            error ??=
                $"Ceph {version} cannot read this cluster's keys: install at least {CephVersion.FirstWithNewKeys}";
        }

        return new NodeReport(
            MachineIdentity.ReadId(_directory.Machine),
            TokenOf(state),
            machine.Address.ToString(),
            CephPrograms.MissingPackages(),
            disks,
            [.. CephDaemon.Enabled(_directory).Select(Describe)]
        )
        {
            CephVersion = version,
            MissingMountPackages = CephPrograms.MissingMountPackages(hasNewKey ?? knowsNewKeys ?? false),
            MemoryBytes = _memory,
            Fsid = NodeState.LoadCluster(_directory)?.Fsid,
            IsClient = File.Exists(_directory.ClientKeyring),
            Sequence = state.Sequence,
            MonitorHold = File.Exists(_directory.MonitorHold)
                ? await File.ReadAllTextAsync(_directory.MonitorHold, cancellationToken)
                : null,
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
