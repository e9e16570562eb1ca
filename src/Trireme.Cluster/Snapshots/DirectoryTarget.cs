using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>Snapshots in a directory: of this machine, or one that is mounted from elsewhere.</summary>
public sealed class DirectoryTarget(string path) : ISnapshotTarget
{
    private const string Unfinished = ".part";

    /// <inheritdoc/>
    public string Place => path;

    /// <inheritdoc/>
    public Task<IReadOnlyList<StoredSnapshot>> ListAsync(CancellationToken cancellationToken) => Task.FromResult<IReadOnlyList<StoredSnapshot>>(
        Directory.Exists(path)
            ? [.. new DirectoryInfo(path).EnumerateFiles("*" + SnapshotName.Ending).Select(f => new StoredSnapshot(f.Name, f.Length)).OrderBy(f => f.Name, StringComparer.Ordinal)]
            : []);

    /// <inheritdoc/>
    public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken) => Task.FromResult<Stream>(File.OpenRead(Path.Combine(path, name)));

    /// <inheritdoc/>
    public async Task WriteAsync(string name, Func<Stream, CancellationToken, Task> write, CancellationToken cancellationToken)
    {
        PrivateFile.CreateDirectory(path);
        foreach (var remains in Directory.EnumerateFiles(path, "*" + SnapshotName.Ending + Unfinished).Where(f => !IsBeingWritten(f)))
        {
            File.Delete(remains); // of one that was killed
        }

        var partial = Path.Combine(path, name + Unfinished);
        try
        {
            await using (var file = new FileStream(
                partial, new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, Share = FileShare.None, UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite }))
            {
                await write(file, cancellationToken);
                Failpoints.Reach(Moment.InSnapshot);
                file.Flush(flushToDisk: true);
            }

            PrivateFile.MoveDurably(partial, Path.Combine(path, name));
        }
        catch
        {
            File.Delete(partial);
            throw;
        }
    }

    /// <inheritdoc/>
    public Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        File.Delete(Path.Combine(path, name));
        return Task.CompletedTask;
    }

    public void Dispose()
    {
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
