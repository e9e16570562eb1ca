using Trireme.Ceph;

namespace Trireme.Cluster.Backups;

/// <summary>Transfers images with <c>rbd export-diff</c> and <c>rbd import-diff</c>.</summary>
internal sealed class RbdTransfer(CephClient ceph, TimeProvider time) : IVolumeTransfer
{
    private const string Quiet = "--no-progress";

    private static readonly TimeSpan s_removeTimeout = TimeSpan.FromHours(1);

    public bool NeedsBase => true;

    public async Task<string?> FindIdentityAsync(VolumeHandle volume, CancellationToken cancellationToken)
    {
        try
        {
            return (await ceph.QueryRbdAsync(["info", volume.ImageSpec], cancellationToken))
                .GetProperty("id")
                .GetString();
        }
        catch (CephException e) when (e.IsNotFound)
        {
            return null;
        }
    }

    public async Task<List<string>> ListSnapshotsAsync(VolumeHandle volume, CancellationToken cancellationToken)
    {
        var snapshots = await ceph.QueryRbdAsync(["snap", "ls", volume.ImageSpec], cancellationToken);
        return [.. snapshots.EnumerateArray().Select(snapshot => snapshot.GetProperty("name").GetString()!)];
    }

    public Task CreateSnapshotAsync(VolumeHandle volume, string snapshot, CancellationToken cancellationToken) =>
        new RbdImages(ceph).TakeImageSnapshotAsync(volume.Name, snapshot, cancellationToken);

    public async Task<string?> FingerprintAsync(
        VolumeHandle volume,
        string snapshot,
        CancellationToken cancellationToken
    ) => await SnapshotFingerprint.ComputeAsync(ceph, volume, snapshot, cancellationToken);

    public Task DeleteSnapshotAsync(VolumeHandle volume, string snapshot, CancellationToken cancellationToken) =>
        ceph.RbdAsync(["snap", "rm", Quiet, $"{volume.ImageSpec}@{snapshot}"], cancellationToken);

    public async Task<CapturedData> ExportAsync(
        VolumeHandle volume,
        string snapshot,
        BackupManifest? parent,
        ChunkStore chunks,
        CancellationToken cancellationToken
    )
    {
        string[] start = parent is null ? [] : ["--from-snap", parent.Snapshot];
        var layer = await Rbd(["export-diff", Quiet, .. start, $"{volume.ImageSpec}@{snapshot}", "-"])
            .ExportAsync(chunks, cancellationToken);
        return new([.. parent?.Layers ?? [], layer], IsIncremental: parent is not null);
    }

    public VolumeHandle StagingFor(VolumeHandle volume) => volume with { Name = $"restoring-{Guid.NewGuid()}" };

    public async Task<Dictionary<string, string>?> ImportAsync(
        VolumeHandle staging,
        BackupManifest manifest,
        ChunkStore chunks,
        CancellationToken cancellationToken
    )
    {
        var (image, source) = (staging.ImageSpec, manifest.Source);
        var images = new RbdImages(ceph);
        await images.CreateAsync(staging.Name, bytes: 0, source: null, cancellationToken);

        // Each layer sets the size, requires the snapshot of the one before, and ends by creating its own.
        List<string> previous = [];
        foreach (var layer in manifest.Layers)
        {
            await Rbd(["import-diff", Quiet, "-", image])
                .ImportAsync(stop => chunks.ReadAsync(layer, stop), cancellationToken);
            foreach (var snapshot in previous)
            {
                await DeleteSnapshotAsync(staging, snapshot, cancellationToken);
            }

            previous = await ListSnapshotsAsync(staging, cancellationToken);
        }

        await DeleteSnapshotAsync(staging, manifest.Snapshot, cancellationToken);
        await images.GrowAsync(staging.Name, source.Capacity, cancellationToken);
        await SetAsync(CephNames.ClaimKey, $"{source.Namespace}/{source.Claim}");
        await SetAsync(CephNames.VolumeModeKey, source.VolumeMode ?? "Filesystem");
        return null;

        Task SetAsync(string key, string value) => images.SetMetadataAsync(staging.Name, key, value, cancellationToken);
    }

    public Task PublishAsync(VolumeHandle staging, VolumeHandle volume, CancellationToken cancellationToken) =>
        ceph.RbdAsync(["rename", staging.ImageSpec, volume.ImageSpec], cancellationToken);

    public async Task DiscardAsync(VolumeHandle staging, CancellationToken cancellationToken)
    {
        // An interrupted removal leaves an image that can no longer be opened, but must be removed again.
        await RunUnlessGoneAsync(["snap", "purge", Quiet, staging.ImageSpec]);
        await RunUnlessGoneAsync(["rm", Quiet, staging.ImageSpec]);

        async Task RunUnlessGoneAsync(string[] arguments)
        {
            var start = time.GetTimestamp();
            while (true)
            {
                try
                {
                    await ceph.RbdAsync(arguments, s_removeTimeout, cancellationToken);
                    return;
                }
                catch (CephException e) when (e.IsNotFound)
                {
                    return;
                }
                catch (CephException e)
                    when (e.Errno == CephException.Busy && time.GetElapsedTime(start).TotalMinutes < 2)
                {
                    // A killed import counts as a user of the image for 30 s.
                    await Task.Delay(TimeSpan.FromSeconds(2), time, cancellationToken);
                }
            }
        }
    }

    private TransferProcess Rbd(string[] arguments) => new("rbd", [.. ceph.Credentials.Arguments, .. arguments], time);
}
