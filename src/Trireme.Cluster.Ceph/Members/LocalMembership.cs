using System.Net;
using Trireme.Cluster.Daemons;
using Trireme.Component.Resources;

namespace Trireme.Cluster.Members;

/// <summary>The machine on which an agent runs.</summary>
internal sealed record AgentMachine(CephDirectory Directory, string Name, IPAddress Address, string BootId);

/// <summary>Keeps this machine's record of the Ceph cluster and its monitor. Nodes and witnesses share it.</summary>
/// <param name="machine">This machine.</param>
/// <param name="isServer">Whether it keeps the administrator's and the monitors' keys.</param>
/// <param name="supervisor">Runs the daemons.</param>
internal sealed class LocalMembership(AgentMachine machine, bool isServer, IDaemonSupervisor supervisor)
{
    private readonly CephDirectory _directory = machine.Directory;
    private readonly CephPrograms _programs = new();
    private readonly long _memory = MachineResources.Capacity().MemoryBytes;

    public bool HasMonitor => Store.Exists;

    private MonitorStore Store => new(_directory, machine.Name, new(_directory, supervisor));

    public async Task ResumeAsync(CancellationToken cancellationToken)
    {
        if (NodeState.LoadCluster(_directory) is { } cluster)
        {
            WriteFiles(cluster);
            await Store.ResumeAsync(cluster, cancellationToken);
        }
    }

    /// <returns>False if this machine knows a newer record.</returns>
    public async Task<bool> AdoptAsync(CephCluster cluster, CancellationToken cancellationToken)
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

        var keepsKey = isServer || Store.Exists;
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

    /// <summary>Adopts an assignment's cluster, unless the assignment is outdated or for an earlier boot.</summary>
    public async Task<bool> AcceptAsync(Assignment assignment, NodeState state, CancellationToken cancellationToken) =>
        assignment.Token == TokenOf(state)
        && assignment.Sequence >= state.Sequence
        && await AdoptAsync(assignment.Cluster, cancellationToken);

    /// <summary>Creates or retires the monitor, and keeps the plan of the sides.</summary>
    public async Task ApplyAsync(Assignment assignment, CancellationToken cancellationToken)
    {
        if (assignment.HasQuorum)
        {
            SidePlan.Save(_directory, assignment.Sides);
        }

        if (assignment.CreatesMonitor)
        {
            await Store.EnsureAsync(assignment.Cluster, cancellationToken);
        }
        else if (assignment.HasQuorum && !assignment.Cluster.HasMonitor(machine.Name))
        {
            await Store.RetireAsync(cancellationToken);
        }
    }

    public Task RestartOutdatedAsync(Assignment assignment, CancellationToken cancellationToken) =>
        CephDaemon.Enabled(_directory).Find(daemon => Describe(daemon) == assignment.Restart) is { } outdated
            ? supervisor.RestartAsync(outdated, cancellationToken)
            : Task.CompletedTask;

    /// <summary>The report of a machine without disks.</summary>
    public async Task<NodeReport> SurveyAsync(string? error, CancellationToken cancellationToken)
    {
        var state = NodeState.Load(_directory);
        return new NodeReport(
            MachineIdentity.ReadId(_directory.Machine),
            TokenOf(state),
            machine.Address.ToString(),
            CephPrograms.MissingPackages(),
            [],
            [.. CephDaemon.Enabled(_directory).Select(Describe)]
        )
        {
            CephVersion = await _programs.VersionAsync(cancellationToken),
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

    private string TokenOf(NodeState state) => $"{state.Id:N}/{machine.BootId}";

    private DaemonReport Describe(CephDaemon daemon) =>
        new(daemon.Type, daemon.Id) { OutdatedPid = supervisor.FindOutdated(daemon) };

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

        if (!isServer)
        {
            File.Delete(_directory.AdminKeyring);
        }
    }
}
