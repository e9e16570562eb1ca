using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Backups;

/// <summary>What backups and restores need on a server.</summary>
public sealed record BackupContext(MachineDirectory Machine, CephClient Ceph, TimeProvider Time, ILogger Logger)
{
    /// <summary>Receives progress for the user.</summary>
    public Action<string> Report { get; init; } = _ => { };

    internal TemporaryMount Mount =>
        new(Ceph.Credentials, Path.Combine(new CephDirectory(Machine).Root, "backup-mounts"), Time);

    /// <exception cref="BackupException">This machine has no admin key.</exception>
    public static CephClient Connect(MachineDirectory machine)
    {
        var directory = new CephDirectory(machine);
        return File.Exists(directory.AdminKeyring)
            ? new(new CephCredentials(directory.Config, CephDirectory.AdminEntity, directory.AdminKeyring))
            {
                Timeout = TimeSpan.FromMinutes(1),
            }
            : throw new BackupException(
                "Replicated storage is not set up on this server: run 'trireme storage enable'"
            );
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
