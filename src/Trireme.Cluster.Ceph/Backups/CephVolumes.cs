using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Backups;

/// <summary>Ceph's images and subvolumes, as backups see them.</summary>
public sealed class CephVolumes(CephClient client) : ReplicatedVolumes
{
    public CephClient Client => client;

    /// <summary>Null if this machine has no admin key.</summary>
    public static CephVolumes? TryConnect(MachineDirectory machine)
    {
        var directory = new CephDirectory(machine);
        var credentials = new CephCredentials(directory.Config, CephDirectory.AdminEntity, directory.AdminKeyring);
        return File.Exists(directory.AdminKeyring) ? new(new(credentials) { Timeout = TimeSpan.FromMinutes(1) }) : null;
    }

    internal override async Task<string?> FindSeriesAsync(
        BackupContext context,
        string handle,
        CancellationToken cancellationToken
    )
    {
        var cluster = (await client.QueryAsync(new CephCommand("fsid"), cancellationToken))
            .GetProperty("fsid")
            .GetString();
        return await FindIdentityAsync(context, Parse(handle), cancellationToken) is { } identity
            ? BackupName.SeriesOf($"{cluster} {handle} {identity}")
            : null;
    }

    internal override IVolumeCapture Capture(
        BackupContext context,
        string handle,
        ChunkStore chunks,
        BackupManifest? last,
        bool mayBuildOnLast
    ) => new CephCapture(context, Parse(handle), chunks, last, mayBuildOnLast);

    internal override Task ForgetAsync(BackupContext context, BackupManifest manifest) =>
        CephCapture.DeleteSnapshotsAsync(
            context,
            Parse(manifest.Source.Handle),
            [manifest.Snapshot],
            isStopping: false
        );

    internal override Task<Dictionary<string, string>?> RestoreAsync(
        BackupContext context,
        BackupRepository repository,
        StoredBackup backup,
        string handle,
        bool isDrill,
        CancellationToken cancellationToken
    ) => new VolumeRestorer(context, isDrill).RestoreAsync(repository, backup, Parse(handle), cancellationToken);

    internal override Task DiscardDrillAsync(BackupContext context, CancellationToken cancellationToken) =>
        new VolumeRestorer(context, isDrill: true).DiscardUnfinishedAsync(cancellationToken);

    internal override async Task<Dictionary<string, string>?> FindAsync(
        BackupContext context,
        string handle,
        CancellationToken cancellationToken
    ) =>
        await FindIdentityAsync(context, Parse(handle), cancellationToken) switch
        {
            null => null,
            var path when Parse(handle).Kind == VolumeKind.CephFs => new() { [CephNames.PathAttribute] = path },
            _ => [],
        };

    internal override async Task<bool> IsMissingAsync(
        BackupContext context,
        string handle,
        Dictionary<string, string>? attributes,
        CancellationToken cancellationToken
    )
    {
        if (await FindIdentityAsync(context, Parse(handle), cancellationToken) is not { } identity)
        {
            return true;
        }

        // A restored subvolume has the old name, but another directory in it.
        var path = attributes?.GetValueOrDefault(CephNames.PathAttribute) ?? "";
        return Parse(handle).Kind == VolumeKind.CephFs
            && path != identity
            && Path.GetDirectoryName(path) == Path.GetDirectoryName(identity);
    }

    protected override void Close() => client.Dispose();

    private static VolumeHandle Parse(string handle) =>
        VolumeHandle.Parse(handle) ?? throw new BackupException($"This version does not support the volume {handle}");

    private async Task<string?> FindIdentityAsync(
        BackupContext context,
        VolumeHandle volume,
        CancellationToken cancellationToken
    ) =>
        await VolumeRestorer.UnfinishedAsync(client, cancellationToken) == volume
            ? null
            : await context.TransferOf(volume).FindIdentityAsync(volume, cancellationToken);
}

/// <summary>Ceph's side of a <see cref="BackupContext"/>.</summary>
internal static class CephContext
{
    extension(BackupContext context)
    {
        public CephClient Ceph => ((CephVolumes)context.Replicated).Client;

        public TemporaryMount Mount =>
            new(
                context.Ceph.Credentials,
                Path.Combine(new CephDirectory(context.Machine).Root, "backup-mounts"),
                context.Time
            );

        public IVolumeTransfer TransferOf(VolumeHandle volume) =>
            volume.Kind == VolumeKind.Rbd
                ? new RbdTransfer(context.Ceph, context.Time)
                : new CephFsTransfer(context.Ceph, context.Mount, context.Time);
    }
}
