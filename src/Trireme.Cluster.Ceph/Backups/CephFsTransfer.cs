using System.IO.Pipelines;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Files;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Backups;

/// <summary>Transfers subvolumes as files, through a temporary mount.</summary>
internal sealed class CephFsTransfer(CephClient ceph, TemporaryMount mount, TimeProvider time) : IVolumeTransfer
{
    private static readonly TimeSpan s_stallTimeout = TimeSpan.FromHours(1);

    private readonly Subvolumes _subvolumes = new(ceph);

    public bool NeedsBase => false;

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

    // A file that was written shortly before an export is read again by the next one.
    public Task<string?> FingerprintAsync(VolumeHandle volume, string snapshot, CancellationToken cancellationToken) =>
        Task.FromResult<string?>(null);

    public Task DeleteSnapshotAsync(VolumeHandle volume, string snapshot, CancellationToken cancellationToken) =>
        _subvolumes.DeleteSnapshotAsync(new(volume, snapshot), cancellationToken);

    public async Task<CapturedData> ExportAsync(
        VolumeHandle volume,
        string snapshot,
        BackupManifest? parent,
        ChunkStore chunks,
        CancellationToken cancellationToken
    )
    {
        var path = await _subvolumes.GetPathAsync(volume.Name, cancellationToken);
        var catalog = await FileCatalog.LoadAsync(chunks, parent, cancellationToken);
        return await mount.UseAsync(Path.GetDirectoryName(path)!, ReadAsync, cancellationToken);

        async Task<CapturedData> ReadAsync(string mountPoint)
        {
            var pipe = new Pipe(new(pauseWriterThreshold: 4 << 20, resumeWriterThreshold: 2 << 20));
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            var writer = pipe.Writer.AsStream();
            var output = new TreeOutput(bytes => writer.Write(bytes.Span), stop.Token);
            var export = new TreeExport(output, catalog.Stamps(), time) { IsSnapshot = true };
            var directory = Path.Combine(mountPoint, ".snap", snapshot, Path.GetFileName(path));

            // It is not awaited after a failure: it may be blocked until ceph-fuse is killed.
            _ = BlockingCall
                .RunAsync(() => export.Run(directory))
                .ContinueWith(ended => pipe.Writer.Complete(ended.Exception?.InnerException), TaskScheduler.Default);
            try
            {
                await using var frames = new GuardedStream(pipe.Reader.AsStream(), new("CephFS", s_stallTimeout, time));
                await catalog.UpdateAsync(frames, cancellationToken);
            }
            finally
            {
                await stop.CancelAsync();
            }

            var layers = await catalog.SaveAsync(cancellationToken);
            return new(layers, IsIncremental: parent is { Layers.Count: > 1 }) { ContentBytes = catalog.Bytes };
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
            await new TransferProcess(TarExtraction.Program, TarExtraction.Arguments(mountPoint), time).ImportAsync(
                stop => FileCatalog.ReadArchiveAsync(chunks, manifest, stop),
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
