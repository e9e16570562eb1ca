using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Backups;

/// <summary>What backups and restores need on a server.</summary>
/// <param name="Machine">The server.</param>
/// <param name="Storage">Null without replicated storage.</param>
/// <param name="Time">The clock.</param>
/// <param name="Logger">For what the user need not know.</param>
public sealed record BackupContext(MachineDirectory Machine, CephClient? Storage, TimeProvider Time, ILogger Logger)
{
    private const string NoStorage = "Replicated storage is not set up on this server: run 'trireme storage enable'";

    /// <exception cref="BackupException">There is no replicated storage.</exception>
    public CephClient Ceph => Storage ?? throw new BackupException(NoStorage);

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

    internal TemporaryMount Mount =>
        new(Ceph.Credentials, Path.Combine(new CephDirectory(Machine).Root, "backup-mounts"), Time);

    /// <exception cref="BackupException">This machine has no admin key.</exception>
    public static CephClient Connect(MachineDirectory machine) =>
        TryConnect(machine) ?? throw new BackupException(NoStorage);

    /// <summary>Null if this machine has no admin key.</summary>
    public static CephClient? TryConnect(MachineDirectory machine)
    {
        var directory = new CephDirectory(machine);
        return File.Exists(directory.AdminKeyring)
            ? new(new CephCredentials(directory.Config, CephDirectory.AdminEntity, directory.AdminKeyring))
            {
                Timeout = TimeSpan.FromMinutes(1),
            }
            : null;
    }

    internal IVolumeTransfer TransferOf(VolumeHandle volume) =>
        volume.Kind == VolumeKind.Rbd ? new RbdTransfer(Ceph, Time) : new CephFsTransfer(Ceph, Mount, Time);

    /// <summary>Null if the volume does not exist.</summary>
    internal async Task<string?> FindSeriesAsync(VolumeHandle volume, CancellationToken cancellationToken)
    {
        var cluster = (await Ceph.QueryAsync(new CephCommand("fsid"), cancellationToken))
            .GetProperty("fsid")
            .GetString();
        return await TransferOf(volume).FindIdentityAsync(volume, cancellationToken) is { } identity
            ? BackupName.SeriesOf($"{cluster} {volume} {identity}")
            : null;
    }
}
