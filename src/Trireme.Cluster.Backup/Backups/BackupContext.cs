using Microsoft.Extensions.Logging;

namespace Trireme.Cluster.Backups;

/// <summary>What backups and restores need on a server.</summary>
/// <param name="Machine">The server.</param>
/// <param name="Storage">Null without replicated storage.</param>
/// <param name="Time">The clock.</param>
/// <param name="Logger">For what the user need not know.</param>
public sealed record BackupContext(
    MachineDirectory Machine,
    ReplicatedVolumes? Storage,
    TimeProvider Time,
    ILogger Logger
)
{
    internal const string NoStorage = "Replicated storage is not set up on this server: run 'trireme storage enable'";

    /// <exception cref="BackupException">There is no replicated storage.</exception>
    public ReplicatedVolumes Replicated => Storage ?? throw new BackupException(NoStorage);

    /// <summary>Needed for local volumes, hooks and freezes.</summary>
    public NodeClient Nodes
    {
        get => field ?? throw new InvalidOperationException("This context cannot reach nodes");
        init;
    }

    /// <summary>Receives progress for the user.</summary>
    public Action<string> Report { get; init; } = _ => { };

    /// <summary>Receives failures that do not end the work, and doubts.</summary>
    public Action<string> Warn { get; init; } = _ => { };

    /// <summary>Taken before <see cref="BackupLock.Backups"/>, for which this process would otherwise poll.</summary>
    internal SemaphoreSlim Turn { get; } = new(1);

    /// <summary>The series to which a volume's copies belong.</summary>
    /// <exception cref="BackupException">The volume or its node is gone.</exception>
    internal async Task<string> FindSeriesAsync(BackupSource source, CancellationToken cancellationToken) =>
        source.Node is { } name
            ? BackupName.SeriesOf($"{(await Nodes.FindAsync(name, cancellationToken)).MachineId} {source.Handle}")
            : await Replicated.FindSeriesAsync(this, source.Handle, cancellationToken)
                ?? throw new BackupException(
                    $"Ceph has no volume {source.Handle}: see 'trireme backup restore --help'"
                );
}
