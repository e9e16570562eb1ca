using Trireme.Ceph;
using Trireme.Ceph.Mounts;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Backups;

/// <summary>Transfers subvolumes with GNU tar.</summary>
/// <remarks>
/// Each archive is complete and reproducible, so unchanged files give chunks that are already stored. Tar's incremental
/// mode trusts time stamps and inode numbers, which can miss a change between two snapshots.
/// </remarks>
internal sealed class CephFsTransfer(CephClient ceph, TemporaryMount mount, TimeProvider time) : IVolumeTransfer
{
    private static readonly string[] s_tarOptions =
    [
        "--file=-",
        "--numeric-owner",
        "--xattrs",
        "--xattrs-include=*",
        "--xattrs-exclude=ceph.*",
    ];

    private readonly Subvolumes _subvolumes = new(ceph);

    public bool ExportsChanges => false;

    public async Task<string?> FindIdentityAsync(VolumeHandle volume, CancellationToken cancellationToken)
    {
        try
        {
            return await _subvolumes.GetPathAsync(volume.Name, cancellationToken); // It ends in a UUID.
        }
        catch (CephException e) when (e.IsNotFound)
        {
            return null;
        }
    }

    public async Task<List<string>> ListSnapshotsAsync(VolumeHandle volume, CancellationToken cancellationToken)
    {
        var command = new CephCommand("fs subvolume snapshot ls")
        {
            ["vol_name"] = CephNames.FileSystem,
            ["sub_name"] = volume.Name,
        };
        var snapshots = await ceph.QueryAsync(command, cancellationToken);
        return [.. snapshots.EnumerateArray().Select(snapshot => snapshot.GetProperty("name").GetString()!)];
    }

    public Task CreateSnapshotAsync(VolumeHandle volume, string snapshot, CancellationToken cancellationToken) =>
        _subvolumes.CreateSnapshotAsync(new(volume, snapshot), cancellationToken);

    // Every export reads all files, so the next one has any write that this one missed.
    public Task<string?> FingerprintAsync(VolumeHandle volume, string snapshot, CancellationToken cancellationToken) =>
        Task.FromResult<string?>(null);

    public Task DeleteSnapshotAsync(VolumeHandle volume, string snapshot, CancellationToken cancellationToken) =>
        _subvolumes.DeleteSnapshotAsync(new(volume, snapshot), cancellationToken);

    public async Task<BackupLayer> ExportAsync(
        VolumeHandle volume,
        string snapshot,
        string? since,
        ChunkStore chunks,
        CancellationToken cancellationToken
    )
    {
        var path = await _subvolumes.GetPathAsync(volume.Name, cancellationToken);
        return await mount.UseAsync(Path.GetDirectoryName(path)!, ArchiveAsync, cancellationToken);

        Task<BackupLayer> ArchiveAsync(string mountPoint)
        {
            string[] arguments =
            [
                "--create",
                .. s_tarOptions,
                "--format=posix",
                "--sort=name",
                "--pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime",
                $"--directory={Path.Combine(mountPoint, ".snap", snapshot, Path.GetFileName(path))}",
                ".",
            ];
            return new TransferProcess("tar", arguments, time).ExportAsync(chunks, cancellationToken);
        }
    }

    // A subvolume cannot be renamed. Pods find it by its path, which no PersistentVolume has yet.
    public VolumeHandle StagingFor(VolumeHandle volume) => volume;

    public async Task<Dictionary<string, string>?> ImportAsync(
        VolumeHandle staging,
        BackupManifest manifest,
        ChunkStore chunks,
        CancellationToken cancellationToken
    )
    {
        await CreateAsync(staging, cancellationToken);
        var path = await _subvolumes.GetPathAsync(staging.Name, cancellationToken);
        var flushed = await mount.UseAsync(path, ExtractAsync, cancellationToken);
        if (!flushed.Succeeded)
        {
            throw new BackupException($"The restored files cannot be written: {flushed.FirstErrorLine}");
        }

        // Last, because quotas are approximate and the original may have exceeded its own.
        await _subvolumes.GrowAsync(staging.Name, manifest.Source.Capacity, cancellationToken);
        var claim = $"{manifest.Source.Namespace}/{manifest.Source.Claim}";
        await _subvolumes.SetMetadataAsync(staging.Name, CephNames.ClaimKey, claim, cancellationToken);
        return new() { [CephNames.PathAttribute] = path };

        async Task<ProcessResult> ExtractAsync(string mountPoint)
        {
            string[] extract =
            [
                "--extract",
                .. s_tarOptions,
                "--same-owner",
                "--same-permissions",
                $"--directory={mountPoint}",
            ];
            await new TransferProcess("tar", extract, time).ImportAsync(
                manifest.Layers.Single(),
                chunks,
                cancellationToken
            );

            // On FUSE only fsync reports a failed write; syncfs and unmounting do not.
            return await TreeSync.RunAsync(mountPoint, cancellationToken);
        }
    }

    public Task PublishAsync(VolumeHandle staging, VolumeHandle volume, CancellationToken cancellationToken) =>
        Task.CompletedTask;

    public async Task DiscardAsync(VolumeHandle staging, CancellationToken cancellationToken)
    {
        if (await FindIdentityAsync(staging, cancellationToken) is not null)
        {
            await _subvolumes.DeleteAsync(staging.Name, cancellationToken);
        }
    }

    private async Task CreateAsync(VolumeHandle volume, CancellationToken cancellationToken)
    {
        var start = time.GetTimestamp();
        while (await _subvolumes.CreateAsync(volume.Name, bytes: 0, null, cancellationToken) is null)
        {
            if (time.GetElapsedTime(start) > TimeSpan.FromMinutes(5))
            {
                throw new BackupException("CephFS has no active metadata server: see 'trireme storage status'");
            }

            await Task.Delay(TimeSpan.FromSeconds(1), time, cancellationToken);
        }
    }
}
