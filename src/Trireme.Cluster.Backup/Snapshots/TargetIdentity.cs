using System.Security.Cryptography;
using Trireme.Component.Mounts;

namespace Trireme.Cluster.Snapshots;

/// <summary>Tells the target that has the cluster's backups from a bare mount point or an emptied bucket.</summary>
/// <remarks>The target has a file <c>sets/ID.target</c>, and the cluster's record of its backups has the ID.</remarks>
/// <param name="Id">Names the file.</param>
/// <param name="Since">When it was first written. Older backups are from earlier releases.</param>
/// <param name="OnDiskOf">For a directory that each server has on its own disk, those that have used it.</param>
public sealed record TargetIdentity(string Id, DateTimeOffset Since, IReadOnlyList<string>? OnDiskOf)
{
    private const string Extension = ".target";

    /// <summary>Checks a target, and marks one that is used for the first time.</summary>
    /// <param name="target">The cluster's target.</param>
    /// <param name="known">What the cluster has recorded of it.</param>
    /// <param name="server">Who asks.</param>
    /// <param name="mayBeNew">Whether a target without the file is accepted.</param>
    /// <param name="cancellationToken">Stops asking.</param>
    /// <returns>What the cluster is to record.</returns>
    /// <exception cref="SnapshotException">It is another one.</exception>
    internal static async Task<TargetIdentity> CheckAsync(
        ISnapshotTarget target,
        TargetIdentity? known,
        TargetUser server,
        bool mayBeNew,
        CancellationToken cancellationToken
    )
    {
        using var files = target.OpenFolder("sets", Extension);
        var isNewServer = known?.OnDiskOf?.Contains(server.Name) == false;
        if (known is not null && (await files.ListAsync(known.Id, cancellationToken)).Count > 0)
        {
            return isNewServer ? known with { OnDiskOf = null } : known;
        }

        var hasBeenMounted = known?.OnDiskOf is not null && !server.HasItOnOwnDisk;
        var isExpected = known is null
            ? !(server.HasItOnOwnDisk && server.WasElsewhere)
            : isNewServer || hasBeenMounted;
        if (!isExpected && !mayBeNew)
        {
            throw new SnapshotException(
                $"{target.Place} is not the target that has this cluster's backups: it is not mounted, or was emptied. "
                    + "If it is new on purpose, run 'trireme backup create --new-target'"
            );
        }

        var id = known?.Id ?? RandomNumberGenerator.GetHexString(16, lowercase: true);
        await files.WriteAsync(
            id + Extension,
            "Trireme writes backups only where this file is.\n"u8.ToArray(),
            cancellationToken
        );
        return new(
            id,
            known?.Since ?? server.Now,
            server.HasItOnOwnDisk ? [.. (known?.OnDiskOf ?? []).Union([server.Name])] : null
        );
    }

    /// <summary>Returns whether a place is a directory on this server's own disk.</summary>
    /// <exception cref="SnapshotException">It is on a file system of <c>/etc/fstab</c> that is not mounted.</exception>
    public static Task<bool> InspectAsync(
        MachineDirectory machine,
        string place,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        return SnapshotTargets.IsRemote(place)
            ? Task.FromResult(false)
            : new StallGuard(place, StallGuard.DefaultTimeout, time).CallAsync(Inspect, cancellationToken);

        bool Inspect()
        {
            var existing = place;
            while (!Directory.Exists(existing) && Path.GetDirectoryName(existing) is { } parent)
            {
                existing = parent;
            }

            var path = Path.Join(MountPoints.RealPath(existing), Path.GetRelativePath(existing, place));
            var fstab = File.Exists("/etc/fstab") ? File.ReadAllLines("/etc/fstab") : [];
            return
                FindMissingMount(path, fstab, mount =>
                    Directory.Exists(mount) && MountPoints.IsMountPoint(MountPoints.RealPath(mount))
                )
                    is { } missing
                ? throw new SnapshotException($"{place} is on {missing}, which is in /etc/fstab but is not mounted")
                : SnapshotTargets.IsOnOwnDisk(machine, existing);
        }
    }

    /// <summary>The entry of <c>/etc/fstab</c> that should hold a directory, if it is not mounted.</summary>
    internal static string? FindMissingMount(string place, IEnumerable<string> fstab, Func<string, bool> isMounted) =>
        fstab
            .Select(line => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            .Where(fields => fields is [[not '#', ..], ['/', _, ..], ..])
            .Select(fields => MountPoints.Unescape(fields[1]).TrimEnd('/'))
            .FirstOrDefault(mount =>
                $"{place}/".StartsWith($"{mount}/", StringComparison.Ordinal) && !isMounted(mount)
            );
}

/// <summary>A server that is about to write to the target.</summary>
/// <param name="Name">Its node's name.</param>
/// <param name="HasItOnOwnDisk">Whether the target is a directory on its own disk.</param>
/// <param name="WasElsewhere">Whether the last snapshot found the target on another disk.</param>
/// <param name="Now">The time.</param>
internal sealed record TargetUser(string Name, bool HasItOnOwnDisk, bool WasElsewhere, DateTimeOffset Now);
