using System.Collections.Concurrent;
using Trireme.Cluster.Backups;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>Replicated storage in memory. Each block of a volume becomes a layer, so that copies share chunks.</summary>
internal sealed class MemoryVolumes : ReplicatedVolumes
{
    public ConcurrentDictionary<string, byte[][]> Blocks { get; } = [];

    /// <summary>Runs before a volume is read, with its handle.</summary>
    public Func<string, CancellationToken, Task> BeforeCapture { get; set; } = (_, _) => Task.CompletedTask;

    internal override Task<string?> FindSeriesAsync(
        BackupContext context,
        string handle,
        CancellationToken cancellationToken
    ) => Task.FromResult(Blocks.ContainsKey(handle) ? BackupName.SeriesOf(handle) : null);

    internal override IVolumeCapture Capture(
        BackupContext context,
        string handle,
        ChunkStore chunks,
        BackupManifest? last,
        bool mayBuildOnLast
    ) => new Reader(this, handle, chunks, mayBuildOnLast ? last : null);

    internal override Task ForgetAsync(BackupContext context, BackupManifest manifest) => Task.CompletedTask;

    internal override async Task<Dictionary<string, string>?> RestoreAsync(
        BackupContext context,
        BackupRepository repository,
        StoredBackup backup,
        string handle,
        bool isDrill,
        CancellationToken cancellationToken
    )
    {
        using var chunks = await repository.OpenChunksAsync(backup.Name.Series, cancellationToken);
        var blocks = new List<byte[]>();
        foreach (var layer in backup.RequireManifest().Layers)
        {
            blocks.Add([
                .. (
                    await chunks
                        .ReadAsync(layer, cancellationToken)
                        .Select(part => part.ToArray())
                        .ToListAsync(cancellationToken)
                ).SelectMany(part => part),
            ]);
        }

        Blocks[handle] = [.. blocks];
        return null;
    }

    internal override Task DiscardDrillAsync(BackupContext context, CancellationToken cancellationToken) =>
        Task.CompletedTask;

    internal override Task<Dictionary<string, string>?> FindAsync(
        BackupContext context,
        string handle,
        CancellationToken cancellationToken
    ) => Task.FromResult(Blocks.ContainsKey(handle) ? new Dictionary<string, string>() : null);

    internal override Task<bool> IsMissingAsync(
        BackupContext context,
        string handle,
        Dictionary<string, string>? attributes,
        CancellationToken cancellationToken
    ) => Task.FromResult(!Blocks.ContainsKey(handle));

    protected override void Close() { }

    private sealed class Reader(MemoryVolumes volumes, string handle, ChunkStore chunks, BackupManifest? last)
        : IVolumeCapture
    {
        private byte[][] _blocks = [];

        public Task PrepareAsync(CancellationToken cancellationToken) =>
            volumes.BeforeCapture(handle, cancellationToken);

        public Task CaptureAsync(TimeSpan? freeze, CancellationToken cancellationToken) =>
            Task.FromResult(_blocks = volumes.Blocks[handle]);

        public async Task<CapturedData> ExportAsync(CancellationToken cancellationToken)
        {
            var isIncremental = last is not null && await chunks.TryBuildOnAsync(last, cancellationToken);
            var layers = new List<BackupLayer>();
            foreach (var block in _blocks)
            {
                using var stream = new MemoryStream(block);
                layers.Add(await chunks.WriteAsync(stream, () => { }, cancellationToken));
            }

            return new(layers, isIncremental);
        }

        public Task CleanUpAsync(bool isCommitted, bool isStopping) => Task.CompletedTask;
    }
}
