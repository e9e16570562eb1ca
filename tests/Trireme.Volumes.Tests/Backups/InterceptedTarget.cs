using Trireme.Cluster.Snapshots;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>A real target that runs a test's action, given the file's name, before each read and write.</summary>
internal sealed class InterceptedTarget(ISnapshotTarget target, Func<string, Task> beforeTransfer) : ISnapshotTarget
{
    public string Place => target.Place;

    public ISnapshotTarget OpenFolder(string folder, string extension) =>
        new InterceptedTarget(target.OpenFolder(folder, extension), beforeTransfer);

    public Task<IReadOnlyList<StoredSnapshot>> ListAsync(CancellationToken cancellationToken) =>
        target.ListAsync(cancellationToken);

    public async Task<Stream> OpenAsync(string name, CancellationToken cancellationToken)
    {
        await beforeTransfer(name);
        return await target.OpenAsync(name, cancellationToken);
    }

    public async Task WriteAsync(
        string name,
        Func<Stream, CancellationToken, Task> write,
        CancellationToken cancellationToken
    )
    {
        await beforeTransfer(name);
        await target.WriteAsync(name, write, cancellationToken);
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        target.DeleteAsync(name, cancellationToken);

    public void Dispose() => target.Dispose();
}
