namespace Trireme.Cluster.Snapshots;

/// <summary>Where snapshots are kept. Its failures are <see cref="IOException"/>, <see cref="SnapshotException"/> or <see cref="HttpRequestException"/>.</summary>
public interface ISnapshotTarget : IDisposable
{
    /// <summary>The place, for people.</summary>
    string Place { get; }

    /// <summary>What was downloaded through this target and its folders. Reading a directory is no download.</summary>
    long DownloadedBytes => 0;

    /// <summary>All snapshots, also of other clusters; nothing that is unfinished.</summary>
    Task<IReadOnlyList<StoredSnapshot>> ListAsync(CancellationToken cancellationToken);

    /// <summary>Those whose names begin with a prefix.</summary>
    async Task<IReadOnlyList<StoredSnapshot>> ListAsync(string prefix, CancellationToken cancellationToken) =>
        [.. (await ListAsync(cancellationToken)).Where(file => file.Name.StartsWith(prefix, StringComparison.Ordinal))];

    /// <summary>Opens a snapshot at its beginning.</summary>
    Task<Stream> OpenAsync(string name, CancellationToken cancellationToken);

    /// <summary>Writes a snapshot, which is there as a whole and durable when this returns, or not at all.</summary>
    Task WriteAsync(string name, Func<Stream, CancellationToken, Task> write, CancellationToken cancellationToken);

    /// <summary>The same for a file that is in memory.</summary>
    Task WriteAsync(string name, ArraySegment<byte> content, CancellationToken cancellationToken) =>
        WriteAsync(
            name,
            async (stream, stop) =>
            {
                // In pieces, because each write has a deadline.
                for (var start = 0; start < content.Count; start += Sealing.Piece)
                {
                    await stream.WriteAsync(content.AsMemory(start, Math.Min(Sealing.Piece, content.Count - start)), stop);
                }
            },
            cancellationToken);

    Task DeleteAsync(string name, CancellationToken cancellationToken);

    /// <summary>Opens a folder of this target for other files than snapshots. It lists those with the given extension.</summary>
    ISnapshotTarget OpenFolder(string folder, string extension);

    Task<TargetLocking> ReadLockAsync(CancellationToken cancellationToken) => Task.FromResult(new TargetLocking(false, null));

    /// <summary>Keeps a file from being destroyed until then at least. Only for a target that has a lock.</summary>
    Task ExtendLockAsync(string name, string mode, DateTimeOffset until, CancellationToken cancellationToken) => throw new NotSupportedException();
}

/// <summary>A bucket's default retention under Object Lock.</summary>
/// <param name="Mode">GOVERNANCE or COMPLIANCE.</param>
/// <param name="Period">Counts from the upload.</param>
public sealed record TargetLock(string Mode, TimeSpan Period);

/// <summary>What a target says about Object Lock.</summary>
/// <param name="IsEnabled">Whether it may hold locked files, also from a rule that was removed.</param>
/// <param name="Rule">The lock that new files get.</param>
/// <param name="Refusal">Set if the credentials may not ask.</param>
public sealed record TargetLocking(bool IsEnabled, TargetLock? Rule, string? Refusal = null);

/// <summary>A snapshot as its target lists it.</summary>
/// <param name="Name">Its name there, see <see cref="SnapshotName"/>.</param>
/// <param name="Bytes">Its size.</param>
public sealed record StoredSnapshot(string Name, long Bytes);
