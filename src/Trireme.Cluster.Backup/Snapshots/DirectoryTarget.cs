using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>Snapshots in a directory: of this machine, or one that is mounted from elsewhere.</summary>
/// <remarks>No call waits longer than the timeout (30 s by default) for a mount that hangs.</remarks>
public sealed class DirectoryTarget(string path, TimeProvider time, TimeSpan? timeout = null) : ISnapshotTarget
{
    private const string Unfinished = ".part";

    private readonly StallGuard _guard = new(path, timeout ?? StallGuard.DefaultTimeout, time);
    private readonly Lock _search = new();
    private bool _hasWritten;

    /// <inheritdoc/>
    public string Place => path;

    private string Extension { get; init; } = SnapshotName.Ending;

    /// <inheritdoc/>
    public ISnapshotTarget OpenFolder(string folder, string extension) =>
        new DirectoryTarget(Path.Combine(path, folder), time, timeout) { Extension = extension };

    /// <inheritdoc/>
    public Task<IReadOnlyList<StoredSnapshot>> ListAsync(CancellationToken cancellationToken) => _guard.CallAsync<IReadOnlyList<StoredSnapshot>>(ListFiles, cancellationToken);

    /// <inheritdoc/>
    public async Task<Stream> OpenAsync(string name, CancellationToken cancellationToken)
    {
        var file = await _guard.CallAsync(() => File.OpenRead(Path.Combine(path, name)), cancellationToken);
        return new GuardedStream(file, _guard);
    }

    /// <inheritdoc/>
    public async Task WriteAsync(string name, Func<Stream, CancellationToken, Task> write, CancellationToken cancellationToken)
    {
        var partial = Path.Combine(path, name + Unfinished);
        var file = await _guard.CallAsync(() => Create(partial), cancellationToken);
        try
        {
            await using (var stream = new GuardedStream(file, _guard))
            {
                await write(stream, cancellationToken);
                Failpoints.Reach(Moment.InSnapshot);
                await _guard.CallAsync(() => DiskSync.Flush(file), cancellationToken);
            }

            await _guard.CallAsync(() => AtomicFile.Move(partial, Path.Combine(path, name)), cancellationToken);
        }
        catch (Exception e) when (e is not StalledException)
        {
            await DeleteAsync(name + Unfinished, CancellationToken.None);
            throw;
        }
    }

    /// <inheritdoc/>
    public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        _guard.CallAsync(() => File.Delete(Path.Combine(path, name)), cancellationToken);

    public void Dispose()
    {
    }

    // Directory.Exists is also false after an I/O error, and an empty list would make all backup data look unused.
    private List<StoredSnapshot> ListFiles()
    {
        try
        {
            var files = new DirectoryInfo(path).EnumerateFiles("*" + Extension)
                .Select(f => new StoredSnapshot(f.Name, f.Length));
            return [.. files.OrderBy(f => f.Name, StringComparer.Ordinal)];
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    }

    private FileStream Create(string partial)
    {
        PrivateFile.CreateDirectory(path);

        // A folder of volume backups has too many files to search it before each write. The other writes wait for the search.
        lock (_search)
        {
            var searches = !_hasWritten || Extension == SnapshotName.Ending;
            _hasWritten = true;
            foreach (var remains in (searches ? Directory.EnumerateFiles(path, "*" + Extension + Unfinished) : []).Where(f => !IsBeingWritten(f)))
            {
                File.Delete(remains); // of one that was killed, or stalled
            }
        }

        return new FileStream(
            partial, new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, Share = FileShare.None, UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite });
    }

    // Other machines may write to the same place. Over NFS only whoever may write can see a lock.
    private static bool IsBeingWritten(string file)
    {
        try
        {
            using var stream = new FileStream(file, FileMode.Open, FileAccess.ReadWrite, FileShare.None);
            return false;
        }
        catch (IOException)
        {
            return true;
        }
    }
}
