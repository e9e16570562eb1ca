using System.Text.Json;
using Trireme.Component.Checkpoints;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>The copies that this node keeps for others, in disk space that nothing else needs.</summary>
internal sealed class CopyStore
{
    private const string Folder = "held";
    private const int MaxCopiesPerNode = 1000;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Held> _held = new(StringComparer.Ordinal);
    private readonly List<Download> _downloads = [];
    private readonly CheckpointStore _files;
    private readonly BlobStore _blobs;
    private readonly Func<long> _spareBytes;
    private readonly TimeProvider _time;

    /// <param name="files">Holds the records.</param>
    /// <param name="blobs">Holds the content.</param>
    /// <param name="spareBytes">How much more space copies may take; negative when they must give some back.</param>
    /// <param name="time">Clock.</param>
    public CopyStore(CheckpointStore files, BlobStore blobs, Func<long> spareBytes, TimeProvider time)
    {
        (_files, _blobs, _spareBytes, _time) = (files, blobs, spareBytes, time);
        foreach (var name in files.List(Folder))
        {
            var path = Path.Combine(Folder, name);
            if (files.Load(path) is not { } json || Parse(json) is not { } held)
            {
                files.Delete(path);
                continue;
            }

            _held[held.Record.Key] = held;

            // Before its upgrade, this node stored the records of upgraded nodes under a key without the revision.
            if (held.Record.Key != name)
            {
                files.Save(Path.Combine(Folder, held.Record.Key), json);
                files.Delete(path);
            }
        }

        DeleteUnusedBlobs();
    }

    /// <summary>Frees so many bytes by deleting what is less important than copies.</summary>
    public Func<long, CancellationToken, Task> MakeRoomAsync { get; init; } = (_, _) => Task.CompletedTask;

    public long Bytes => Snapshot().SelectMany(h => h.Copy.Blobs).Distinct().Sum(b => b.Size);

    /// <summary>The matching records whose copies are complete.</summary>
    public SignedRecord[] Find(Func<ImageRecord, bool> matches) =>
        [.. Snapshot().Where(h => matches(h.Record) && h.Copy.Blobs.All(_blobs.Keeps)).Select(h => h.Copy.Record)];

    /// <summary>Downloads the missing blobs of a verified record, and keeps them.</summary>
    /// <exception cref="IOException">There is no spare space, or a blob is damaged.</exception>
    public async Task AddAsync(
        ImageRecord record,
        ImageCopy copy,
        Func<Blob, CancellationToken, Task<Stream>> open,
        CancellationToken cancellationToken
    )
    {
        var download = new Download(copy);
        try
        {
            var needed = copy.Blobs.Where(blob => _blobs.Find(blob.Digest) is null).Sum(blob => blob.Size);
            await MakeRoomAsync(Math.Max(1, needed + ReservedBytes()), cancellationToken);
            foreach (var blob in Reserve(record, download))
            {
                // Pods may have taken the space since it was reserved.
                RequireSpace(blob.Size);
                await using var content = await open(blob, cancellationToken);
                await _blobs.WriteAsync(blob, content, cancellationToken);
            }

            lock (_lock)
            {
                _files.Save(
                    Path.Combine(Folder, record.Key),
                    JsonSerializer.SerializeToUtf8Bytes(copy, MirrorJson.Default.ImageCopy)
                );
                _held[record.Key] = new Held(record, copy);
            }
        }
        finally
        {
            lock (_lock)
            {
                _downloads.Remove(download);
                DeleteUnusedBlobs();
            }
        }
    }

    /// <summary>Like <see cref="Trim"/>, but unused images go before a copy does.</summary>
    public async Task TrimAsync(CancellationToken cancellationToken)
    {
        if (Snapshot().Length > 0)
        {
            await MakeRoomAsync(0, cancellationToken);
            Trim();
        }
    }

    /// <summary>Deletes expired copies, and more while the disk is short of space.</summary>
    public void Trim()
    {
        lock (_lock)
        {
            RemoveOldestFirst(r => r.IsExpired(_time.GetUtcNow()) || _spareBytes() < 0);
        }
    }

    private List<Blob> Reserve(ImageRecord record, Download download)
    {
        lock (_lock)
        {
            _downloads.Add(download);
            var missing = download.Copy.Blobs.Where(b => !_blobs.Keeps(b) && !_blobs.TryLink(b)).ToList();
            download.Bytes = missing.Sum(b => b.Size);
            var reserved = ReservedBytes();
            var unusedBefore = _time.GetUtcNow() - (2 * ImageRecord.RenewalPeriod);
            RemoveOldestFirst(r => r.Renewed < unusedBefore && _spareBytes() < reserved);
            var excess = _held.Values.Count(h => h.Record.Node == record.Node) - MaxCopiesPerNode;
            RemoveOldestFirst(r => r.Node == record.Node && excess-- > 0);
            RequireSpace(reserved);
            return missing;
        }
    }

    private long ReservedBytes()
    {
        lock (_lock)
        {
            return _downloads.Sum(d => d.Bytes);
        }
    }

    private void RequireSpace(long bytes)
    {
        if (_spareBytes() < bytes)
        {
            throw new IOException("not enough spare disk space");
        }
    }

    private void RemoveOldestFirst(Func<ImageRecord, bool> shouldGo)
    {
        foreach (var (key, held) in _held.OrderBy(h => h.Value.Record.Renewed).ToList())
        {
            if (shouldGo(held.Record))
            {
                _files.Delete(Path.Combine(Folder, key));
                _held.Remove(key);
                DeleteUnusedBlobs();
            }
        }
    }

    private void DeleteUnusedBlobs() =>
        _blobs.KeepOnly(
            _held.Values.Select(h => h.Copy).Concat(_downloads.Select(d => d.Copy)).SelectMany(c => c.Blobs)
        );

    private Held[] Snapshot()
    {
        lock (_lock)
        {
            return [.. _held.Values];
        }
    }

    private static Held? Parse(byte[]? json)
    {
        try
        {
            var copy = JsonSerializer.Deserialize(json.AsSpan(), MirrorJson.Default.ImageCopy);
            return copy is { IsWellFormed: true } && ImageRecord.Parse(copy.Record.Json) is { } record
                ? new Held(record, copy)
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private sealed record Held(ImageRecord Record, ImageCopy Copy);

    private sealed class Download(ImageCopy copy)
    {
        public ImageCopy Copy => copy;

        public long Bytes { get; set; }
    }
}
