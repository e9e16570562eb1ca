using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Trireme.Ceph;

/// <summary>Detects changes to an RBD snapshot without reading its data.</summary>
/// <remarks>
/// Clients tell the OSDs which snapshots a write must preserve. Without the exclusive lock, a write that was sent
/// before its client learned of a snapshot can arrive at any later time, and then changes that snapshot.
/// </remarks>
public static class SnapshotFingerprint
{
    private const int ConcurrentRequests = 128;

    /// <summary>Hashes the versions of all objects of a snapshot. Every write into it changes the result.</summary>
    public static async Task<string> ComputeAsync(
        CephClient ceph,
        VolumeHandle volume,
        string snapshot,
        CancellationToken cancellationToken
    )
    {
        var id = await FindIdAsync(ceph, volume, snapshot, cancellationToken);
        var image = await ceph.QueryRbdAsync(["info", $"{volume.ImageSpec}@{snapshot}"], cancellationToken);
        var prefix = image.GetProperty("block_name_prefix").GetString();
        var objects = Enumerable
            .Range(0, image.GetProperty("objects").GetInt32())
            .Select(number => string.Create(CultureInfo.InvariantCulture, $"{prefix}.{number:x16}"));
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var names in objects.Chunk(ConcurrentRequests))
        {
            var versions = await ceph.CallAsync(
                connection => connection.InPool(CephNames.VolumePool, pool => pool.ReadVersions(names, id)),
                cancellationToken
            );
            hash.AppendData(MemoryMarshal.AsBytes(versions.AsSpan()));
        }

        return Convert.ToHexStringLower(hash.GetHashAndReset());
    }

    private static async Task<ulong> FindIdAsync(
        CephClient ceph,
        VolumeHandle volume,
        string snapshot,
        CancellationToken cancellationToken
    )
    {
        var snapshots = await ceph.QueryRbdAsync(["snap", "ls", volume.ImageSpec], cancellationToken);
        foreach (var entry in snapshots.EnumerateArray())
        {
            if (entry.GetProperty("name").ValueEquals(snapshot))
            {
                return entry.GetProperty("id").GetUInt64();
            }
        }

        throw new CephException(CephException.NotFound, $"the snapshot {snapshot} of {volume} was deleted");
    }
}
