using System.Collections.Concurrent;
using Trireme.Cluster.Snapshots;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>A bucket in memory, which counts its requests and lets a test fail them.</summary>
internal sealed class MemoryBucket
{
    private const int PageLength = 1000;

    private long _requests;
    private long _downloaded;

    public ConcurrentDictionary<string, byte[]> Files { get; } = [];

    /// <summary>Runs before each request, and again after one that changes something, with its verb and path.</summary>
    public Action<string, string> OnRequest { get; set; } = (_, _) => { };

    public TargetLocking Locking { get; set; } = new(false, null);

    public long Requests => Interlocked.Read(ref _requests);

    public long Downloaded => Interlocked.Read(ref _downloaded);

    public ISnapshotTarget Open() => new Folder(this, "", SnapshotName.Ending, Downloaded);

    private void Count(string verb, string path, int requests = 1)
    {
        Interlocked.Add(ref _requests, requests);
        OnRequest(verb, path);
    }

    private sealed class Folder(MemoryBucket bucket, string path, string ending, long downloadedBefore)
        : ISnapshotTarget
    {
        public string Place => $"s3://bucket/{path}";

        public long DownloadedBytes => bucket.Downloaded - downloadedBefore;

        public ISnapshotTarget OpenFolder(string folder, string extension) =>
            new Folder(bucket, $"{path}{folder}/", extension, downloadedBefore);

        public Task<IReadOnlyList<StoredSnapshot>> ListAsync(CancellationToken cancellationToken) =>
            ListAsync("", cancellationToken);

        public Task<IReadOnlyList<StoredSnapshot>> ListAsync(string prefix, CancellationToken cancellationToken)
        {
            var start = path + prefix;
            var files = bucket
                .Files.Where(file =>
                    file.Key.StartsWith(start, StringComparison.Ordinal) && file.Key.IndexOf('/', path.Length) < 0
                )
                .ToList();
            bucket.Count("list", path, 1 + (files.Count / PageLength));
            return Task.FromResult<IReadOnlyList<StoredSnapshot>>([
                .. files
                    .Where(file => file.Key.EndsWith(ending, StringComparison.Ordinal))
                    .Select(file => new StoredSnapshot(file.Key[path.Length..], file.Value.Length))
                    .OrderBy(file => file.Name, StringComparer.Ordinal),
            ]);
        }

        public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken)
        {
            bucket.Count("get", path + name);
            var content = bucket.Files.GetValueOrDefault(path + name)
                ?? throw new SnapshotException($"No such key: {name}");
            Interlocked.Add(ref bucket._downloaded, content.Length);
            return Task.FromResult<Stream>(new MemoryStream(content));
        }

        public async Task WriteAsync(
            string name,
            Func<Stream, CancellationToken, Task> write,
            CancellationToken cancellationToken
        )
        {
            bucket.Count("put", path + name);
            using var content = new MemoryStream();
            await write(content, cancellationToken);
            bucket.Files[path + name] = content.ToArray();
            bucket.OnRequest("put", path + name);
        }

        public Task DeleteAsync(string name, CancellationToken cancellationToken)
        {
            bucket.Count("delete", path + name);
            bucket.Files.TryRemove(path + name, out _);
            bucket.OnRequest("delete", path + name);
            return Task.CompletedTask;
        }

        public Task<TargetLocking> ReadLockAsync(CancellationToken cancellationToken) =>
            Task.FromResult(bucket.Locking);

        public Task ExtendLockAsync(
            string name,
            string mode,
            DateTimeOffset until,
            CancellationToken cancellationToken
        ) => Task.CompletedTask;

        public void Dispose() { }
    }
}
