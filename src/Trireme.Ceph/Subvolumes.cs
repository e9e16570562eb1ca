using System.Globalization;
using System.Text.Json;

namespace Trireme.Ceph;

/// <summary>Volumes as CephFS subvolumes with a quota, through the manager's volumes module.</summary>
public sealed class Subvolumes(CephClient ceph) : IVolumeStore
{
    private const int NotSupported = 95;

    public async Task<Dictionary<string, string>?> CreateAsync(
        string name,
        long bytes,
        CloneSource? source,
        CancellationToken cancellationToken
    )
    {
        // Without a metadata server, a command would block the manager's module.
        if (!await SharedFileSystem.EnsureAsync(ceph, cancellationToken))
        {
            return null;
        }

        if (source is not null && !await CloneAsync(source, name, cancellationToken))
        {
            return null;
        }

        // Creating it again would reset its mode and quota.
        if (!await GetPathAsync(name, cancellationToken).IgnoreAsync(CephException.NotFound))
        {
            var create = Command("create", name);
            create["size"] = bytes;
            create["mode"] = "777";
            await ceph.RunAsync(create, cancellationToken);
        }

        await GrowAsync(name, bytes, cancellationToken);
        return new() { [CephNames.PathAttribute] = await GetPathAsync(name, cancellationToken) };
    }

    /// <summary>The subvolume's directory in the file system.</summary>
    public async Task<string> GetPathAsync(string name, CancellationToken cancellationToken) =>
        (await ceph.RunAsync(Command("getpath", name), cancellationToken)).Trim();

    public Task SetMetadataAsync(string name, string key, string value, CancellationToken cancellationToken)
    {
        var command = Command("metadata set", name);
        command["key_name"] = key;
        command["value"] = value;

        // Early releases of Ceph 16 and 17 lack the command.
        return ceph.RunAsync(command, cancellationToken).IgnoreAsync(CephException.Invalid);
    }

    public async Task GrowAsync(string name, long bytes, CancellationToken cancellationToken)
    {
        if (await QuotaAsync(name, cancellationToken) < bytes)
        {
            var command = Command("resize", name);
            command["new_size"] = bytes.ToString(CultureInfo.InvariantCulture);
            await ceph.RunAsync(command, cancellationToken);
        }
    }

    public async Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        // An unfinished clone has no snapshots, and must be cancelled before it is removed.
        var state = await CloneStateAsync(name, cancellationToken);
        if (state is "pending" or "in-progress")
        {
            await ceph.RunAsync(CloneCommand("cancel", name), cancellationToken);
        }
        else if (state is null or "complete")
        {
            await RemoveInternalSnapshotsAsync(name, cancellationToken).IgnoreAsync(CephException.NotFound);
        }

        var command = Command("rm", name);
        command["force"] = true;
        command["retain_snapshots"] = true;
        await ceph.RunAsync(command, cancellationToken).IgnoreAsync(CephException.NotFound);
    }

    public Task CreateSnapshotAsync(SnapshotHandle snapshot, CancellationToken cancellationToken) =>
        ceph.RunAsync(SnapshotCommand("create", snapshot), cancellationToken).IgnoreAsync(CephException.AlreadyExists);

    public async Task<long> GetSnapshotSizeAsync(SnapshotHandle snapshot, CancellationToken cancellationToken)
    {
        await ceph.RunAsync(SnapshotCommand("info", snapshot), cancellationToken);
        return await QuotaAsync(snapshot.Volume.Name, cancellationToken);
    }

    public Task DeleteSnapshotAsync(SnapshotHandle snapshot, CancellationToken cancellationToken) =>
        ceph.RunAsync(SnapshotCommand("rm", snapshot), cancellationToken).IgnoreAsync(CephException.NotFound);

    private static CephCommand Command(string verb, string name) =>
        new($"fs subvolume {verb}") { ["vol_name"] = CephNames.FileSystem, ["sub_name"] = name };

    private static CephCommand CloneCommand(string verb, string name) =>
        new($"fs clone {verb}") { ["vol_name"] = CephNames.FileSystem, ["clone_name"] = name };

    private static CephCommand SnapshotCommand(string verb, SnapshotHandle snapshot)
    {
        var command = Command($"snapshot {verb}", snapshot.Volume.Name);
        command["snap_name"] = snapshot.Name;
        return command;
    }

    /// <summary>Starts the copy, and returns whether it is complete.</summary>
    private async Task<bool> CloneAsync(CloneSource source, string name, CancellationToken cancellationToken)
    {
        var snapshot = new SnapshotHandle(source.Volume, source.Snapshot ?? name);
        var isTemporary = source.Snapshot is null;
        var state = await CloneStateAsync(name, cancellationToken);
        if (state is "failed" or "canceled")
        {
            await DeleteAsync(name, cancellationToken);
            throw new CephException(CephException.TryAgain, $"Ceph failed to copy {source.Volume}");
        }

        if (state is null)
        {
            if (isTemporary)
            {
                await CreateSnapshotAsync(snapshot, cancellationToken);
            }

            var command = SnapshotCommand("clone", snapshot);
            command["target_sub_name"] = name;
            await ceph.RunAsync(command, cancellationToken);
        }
        else if (state == "complete" && isTemporary)
        {
            await DeleteSnapshotAsync(snapshot, cancellationToken);
        }

        return state == "complete";
    }

    /// <summary>Null if the subvolume is missing or is not a clone.</summary>
    private async Task<string?> CloneStateAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            var clone = await ceph.QueryAsync(CloneCommand("status", name), cancellationToken);
            return clone.GetProperty("status").GetProperty("state").GetString();
        }
        catch (CephException e) when (e.Errno is CephException.NotFound or NotSupported)
        {
            return null;
        }
    }

    private async Task RemoveInternalSnapshotsAsync(string name, CancellationToken cancellationToken)
    {
        var snapshots = await ceph.QueryAsync(Command("snapshot ls", name), cancellationToken);
        foreach (var snapshot in snapshots.EnumerateArray().Select(entry => entry.GetProperty("name").GetString()!))
        {
            if (!snapshot.StartsWith(SnapshotHandle.Prefix, StringComparison.Ordinal))
            {
                await DeleteSnapshotAsync(new(new VolumeHandle(VolumeKind.CephFs, name), snapshot), cancellationToken);
            }
        }
    }

    private async Task<long> QuotaAsync(string name, CancellationToken cancellationToken)
    {
        var info = await ceph.QueryAsync(Command("info", name), cancellationToken);
        return info.TryGetProperty("bytes_quota", out var quota) && quota.ValueKind == JsonValueKind.Number
            ? quota.GetInt64()
            : 0;
    }
}
