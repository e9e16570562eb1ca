using Trireme.Component.Resources;

namespace Trireme.Cluster.Snapshots;

/// <summary>The places where snapshots can be kept.</summary>
public static class SnapshotTargets
{
    /// <summary>Whether a place is not a directory.</summary>
    public static bool IsRemote(string place) => place.StartsWith(S3Target.Scheme, StringComparison.Ordinal);

    /// <summary>Whether a place is on the disk of the system or of the data directory, and so is lost with the machine.</summary>
    public static bool IsOnOwnDisk(MachineDirectory directory, string place) =>
        !IsRemote(place) && FileStatus.Of(place)?.Device is { } device && (device == FileStatus.Of("/")?.Device || device == FileStatus.Of(directory.Root)?.Device);

    /// <summary>A bucket's address, with the options of the configured one if it has none and names the same bucket.</summary>
    public static string WithOptionsOf(string place, string? configured) =>
        IsRemote(place) && !place.Contains('?', StringComparison.Ordinal) && configured?.Split('?', 2) is [var other, var options] && other.Split('/').Take(3).SequenceEqual(place.Split('/').Take(3))
            ? $"{place}?{options}"
            : place;

    /// <summary>Opens a place.</summary>
    /// <param name="directory">The machine; its own disk is used when no place is given.</param>
    /// <param name="place">A directory, <c>s3://BUCKET/PREFIX</c>, or null.</param>
    /// <param name="time">Dates the requests to a bucket.</param>
    /// <exception cref="SnapshotException">It makes no sense, or there is no key for it.</exception>
    public static ISnapshotTarget Open(MachineDirectory directory, string? place, TimeProvider time) => place switch
    {
        // There is nothing to fall back to from here, so a slow disk gets more time.
        null => new DirectoryTarget(directory.Snapshots, time, TimeSpan.FromMinutes(5)),
        _ when IsRemote(place) => S3Target.Open(directory, place, time),
        _ => new DirectoryTarget(place, time),
    };

    /// <summary>Opens a place for reading. In a bucket with Object Lock, deleted backups are still there.</summary>
    /// <param name="directory">The machine.</param>
    /// <param name="place">A directory or <c>s3://BUCKET/PREFIX</c>.</param>
    /// <param name="credentials">The content of a credentials file; null for the machine's own.</param>
    /// <param name="warn">Told if deleted backups cannot be listed.</param>
    /// <param name="time">Dates the requests to a bucket.</param>
    /// <param name="cancellationToken">Stops asking.</param>
    public static async Task<ISnapshotTarget> OpenForRecoveryAsync(
        MachineDirectory directory, string place, string? credentials, Action<string> warn, TimeProvider time, CancellationToken cancellationToken)
    {
        if (!IsRemote(place))
        {
            return new DirectoryTarget(place, time);
        }

        using (var current = S3Target.Open(directory, place, time, credentials))
        {
            try
            {
                if ((await current.ReadLockAsync(cancellationToken)).IsEnabled)
                {
                    using var probe = current.ShowingDeleted();
                    await probe.ListAsync(cancellationToken);
                    return current.ShowingDeleted();
                }
            }
            catch (SnapshotException e) when (e.InnerException is not IOException)
            {
                warn($"Deleted backups are not considered: {e.Message}");
            }
        }

        return S3Target.Open(directory, place, time, credentials);
    }
}
