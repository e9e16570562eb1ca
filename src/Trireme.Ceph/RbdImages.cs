using System.Text.Json;
using Trireme.Ceph.Mounts;

namespace Trireme.Ceph;

/// <summary>Volumes as RBD images. A snapshot is a copy-on-write clone, so it outlives its volume.</summary>
public sealed class RbdImages(CephClient ceph) : IVolumeStore
{
    private const int HasClones = 39;
    private const ulong NoSnapshot = ulong.MaxValue - 1;
    private const string NoProgress = "--no-progress";
    private const string Features = $"--image-feature={CephNames.ImageFeatures}";

    // For commands that visit every object of an image.
    private static readonly TimeSpan s_bulkTimeout = TimeSpan.FromHours(12);

    // Images expire while the trash does not change.
    private const int PurgesToSkip = 59;

    private (ulong Version, List<string> Names)? _listed;
    private (ulong Version, int Skipped)? _purged;

    /// <summary>The names of all images. It runs <c>rbd</c> only if they have changed since the last call.</summary>
    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        var version = await VersionOfAsync("rbd_directory", cancellationToken);
        if (_listed is not { } listed || listed.Version != version)
        {
            var images = await ceph.QueryRbdAsync(["ls", CephNames.VolumePool], cancellationToken);
            _listed = listed = (version, [.. images.EnumerateArray().Select(name => $"{name.GetString()}")]);
        }

        return listed.Names;
    }

    public async Task<Dictionary<string, string>?> CreateAsync(
        string name,
        long bytes,
        CloneSource? source,
        CancellationToken cancellationToken
    )
    {
        // Even "rbd rm" goes through the trash, whose index cannot be created once the pool is full.
        await ceph.CallAsync(
            connection => connection.InPool(CephNames.VolumePool, pool => pool.Create("rbd_trash")),
            cancellationToken
        );
        if (source is null)
        {
            await ceph.RbdAsync(["create", Spec(name), $"--size={bytes}B", Features], cancellationToken)
                .IgnoreAsync(CephException.AlreadyExists);
        }
        else
        {
            await CloneAsync(source.Snapshot ?? source.Volume.Name, name, cancellationToken);

            // A chain of clones would keep deleted images alive, and the kernel maps at most 16 levels.
            if ((await InfoAsync(name, cancellationToken)).TryGetProperty("parent", out _))
            {
                await ceph.RbdAsync(["flatten", Spec(name), NoProgress], s_bulkTimeout, cancellationToken);
            }
        }

        await GrowAsync(name, bytes, cancellationToken);
        return [];
    }

    public Task SetMetadataAsync(string name, string key, string value, CancellationToken cancellationToken) =>
        ceph.RbdAsync(["image-meta", "set", Spec(name), key, value], cancellationToken);

    public async Task GrowAsync(string name, long bytes, CancellationToken cancellationToken)
    {
        if (await SizeAsync(name, cancellationToken) < bytes)
        {
            await ceph.RbdAsync(["resize", Spec(name), $"--size={bytes}B", NoProgress], cancellationToken);
        }
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        DeleteAsync(name, skipsTrash: false, cancellationToken);

    /// <param name="name">The image.</param>
    /// <param name="skipsTrash">Whether its space is freed now, instead of after a day in RBD's trash.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    public async Task DeleteAsync(string name, bool skipsTrash, CancellationToken cancellationToken)
    {
        // An image with snapshots could never be purged from the trash.
        await ceph.RbdAsync(["snap", "purge", Spec(name), NoProgress], cancellationToken)
            .IgnoreAsync(CephException.NotFound);

        // A full pool blocks the move to the trash, but allows removal.
        var isFull = (await HealthChecksAsync(cancellationToken)).Exists(check => check is "OSD_FULL" or "POOL_FULL");
        var deletion =
            isFull || skipsTrash
                ? ceph.RbdAsync(
                    ["rm", Spec(name), NoProgress, "--rbd-move-parent-to-trash-on-remove=true"],
                    s_bulkTimeout,
                    cancellationToken
                )
                : ceph.RbdAsync(["trash", "mv", Spec(name)], cancellationToken);

        // rbd also reports "not found" when it could not write to the trash.
        var isDeleted = await deletion.IgnoreAsync(CephException.NotFound);
        if (!isDeleted && await InfoAsync(name, cancellationToken).IgnoreAsync(CephException.NotFound))
        {
            throw new CephException(CephException.InputOutput, $"Ceph did not delete the image {name}");
        }
    }

    public Task CreateSnapshotAsync(SnapshotHandle snapshot, CancellationToken cancellationToken) =>
        CloneAsync(snapshot.Volume.Name, snapshot.Name, cancellationToken);

    public Task<long> GetSnapshotSizeAsync(SnapshotHandle snapshot, CancellationToken cancellationToken) =>
        SizeAsync(snapshot.Name, cancellationToken);

    public async Task DeleteSnapshotAsync(SnapshotHandle snapshot, CancellationToken cancellationToken)
    {
        await RemoveImageSnapshotAsync(snapshot.Volume.Name, snapshot.Name, cancellationToken);
        await DeleteAsync(snapshot.Name, cancellationToken);
    }

    /// <summary>Creates the plain RBD snapshot NAME@SNAPSHOT, and fails if a watcher does not acknowledge it.</summary>
    /// <remarks>Late writes can still change it: see <see cref="SnapshotFingerprint"/>.</remarks>
    public async Task TakeImageSnapshotAsync(string name, string snapshot, CancellationToken cancellationToken)
    {
        // No client of ours quiesces, and the request would wait for a stalled one until its watch has expired.
        string[] create = ["snap", "create", $"{Spec(name)}@{snapshot}", NoProgress, "--skip-quiesce"];
        var result = await ceph.RunRbdAsync(create, TimeSpan.FromMinutes(1), cancellationToken);

        // rbd succeeds even then, but a client that has not heard of a snapshot writes into it.
        if (result.Errors.Contains("notification timed-out", StringComparison.Ordinal))
        {
            await RemoveImageSnapshotAsync(name, snapshot, cancellationToken);
            throw new CephException(CephException.TryAgain, $"a client of {name} did not acknowledge the snapshot");
        }

        // Earlier writes that wait for a failed OSD still belong to the snapshot, and should land before it is read.
        await new Blocklist(ceph).WaitUntilEnforcedAsync(VolumeKind.Rbd, cancellationToken);
    }

    /// <summary>Whether a disk or pool is full or nearly so.</summary>
    public async Task<bool> IsFillingAsync(CancellationToken cancellationToken) =>
        (await HealthChecksAsync(cancellationToken)).Exists(check =>
            check is "OSD_NEARFULL" or "OSD_BACKFILLFULL" or "OSD_FULL" or "POOL_FULL"
        );

    /// <summary>Removes the images that were deleted a day ago, or all deleted ones if space is short.</summary>
    public async Task PurgeTrashAsync(CancellationToken cancellationToken)
    {
        var isFilling = await IsFillingAsync(cancellationToken);
        var version = await VersionOfAsync("rbd_trash", cancellationToken);
        if (!isFilling && _purged is { Skipped: < PurgesToSkip } last && last.Version == version)
        {
            _purged = (version, last.Skipped + 1);
            return;
        }

        var before = isFilling ? "now" : "24 hours ago";
        await ceph.RbdAsync(
                ["trash", "purge", CephNames.VolumePool, "--expired-before", before, NoProgress],
                s_bulkTimeout,
                cancellationToken
            )
            .IgnoreAsync(HasClones);
        _purged = (version, 0);
    }

    private static string Spec(string name) => new VolumeHandle(VolumeKind.Rbd, name).ImageSpec;

    private Task<ulong> VersionOfAsync(string index, CancellationToken cancellationToken) =>
        ceph.CallAsync(
            connection => connection.InPool(CephNames.VolumePool, pool => pool.ReadVersions([index], NoSnapshot)[0]),
            cancellationToken
        );

    private async Task CloneAsync(string source, string target, CancellationToken cancellationToken)
    {
        var exists = await InfoAsync(target, cancellationToken).IgnoreAsync(CephException.NotFound);
        if (!exists)
        {
            var cloneBase = $"{Spec(source)}@{target}";
            await RemoveImageSnapshotAsync(source, target, cancellationToken);
            await RequireWritersWatchAsync(source, cancellationToken);
            await TakeImageSnapshotAsync(source, target, cancellationToken);
            await RequireWritersWatchAsync(source, cancellationToken);
            await ceph.RbdAsync(
                ["clone", cloneBase, Spec(target), Features, "--rbd-default-clone-format=2"],
                cancellationToken
            );
        }

        await RemoveImageSnapshotAsync(source, target, cancellationToken);
    }

    // Only watchers learn of a snapshot. Any other writer would keep writing into it, even while it is copied.
    private async Task RequireWritersWatchAsync(string name, CancellationToken cancellationToken)
    {
        var record = await new VolumeAccess(ceph).ReadAsync(new(VolumeKind.Rbd, name), cancellationToken);
        var writers = record.Clients.Where(client => !client.IsReadOnly).ToList();
        if (writers.Count == 0)
        {
            return;
        }

        var status = await ceph.QueryRbdAsync(["status", Spec(name)], cancellationToken);
        var watchers = status
            .GetProperty("watchers")
            .EnumerateArray()
            .Select(watcher => ClientDirectory.FindAddress(watcher.GetProperty("address").GetString()!))
            .ToHashSet();
        if (writers.Find(writer => !watchers.Contains(writer.Address)) is { } unreachable)
        {
            throw new CephException(
                CephException.TryAgain,
                $"cannot snapshot {name} until its client on node {unreachable.Node} reconnects or is fenced"
            );
        }
    }

    // Ceph keeps the data for as long as a clone needs it.
    private Task<bool> RemoveImageSnapshotAsync(string name, string snapshot, CancellationToken cancellationToken) =>
        ceph.RbdAsync(["snap", "rm", $"{Spec(name)}@{snapshot}", NoProgress], cancellationToken)
            .IgnoreAsync(CephException.NotFound);

    private Task<JsonElement> InfoAsync(string name, CancellationToken cancellationToken) =>
        ceph.QueryRbdAsync(["info", Spec(name)], cancellationToken);

    private async Task<long> SizeAsync(string name, CancellationToken cancellationToken) =>
        (await InfoAsync(name, cancellationToken)).GetProperty("size").GetInt64();

    private async Task<List<string>> HealthChecksAsync(CancellationToken cancellationToken)
    {
        var health = await ceph.QueryAsync(new CephCommand("health"), cancellationToken);
        return [.. health.GetProperty("checks").EnumerateObject().Select(check => check.Name)];
    }
}
