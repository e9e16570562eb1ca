using System.Collections.Concurrent;
using System.Globalization;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>Why a record cannot be read.</summary>
public enum ReadFailure
{
    /// <summary>It is missing, or is not what was written.</summary>
    Damaged,

    /// <summary>It needs another key or a newer release.</summary>
    Foreign,

    /// <summary>The file system gave an error, which says nothing about the file.</summary>
    Refused,
}

/// <summary>A backup as the target lists it, with its manifest or the reason why that cannot be read.</summary>
public sealed record StoredBackup(BackupName Name, BackupManifest? Manifest, string? Error = null)
{
    /// <exception cref="BackupException">The manifest cannot be read.</exception>
    public BackupManifest RequireManifest() =>
        Manifest
        ?? throw new BackupException(Error!) { IsDamage = Failure == ReadFailure.Damaged, Series = Name.Series };

    /// <summary>Set if there is no manifest.</summary>
    public ReadFailure? Failure { get; init; }

    /// <summary>What a restore of it downloads. Known only to the process that took it.</summary>
    internal long Bytes { get; init; }

    /// <summary>The size of all copies of its volume. Known only to the process that took it.</summary>
    internal long SeriesBytes { get; init; }

    public string Type =>
        Manifest switch
        {
            null => "unreadable",
            _ when Manifest.LastFull == Name.Taken => "full",
            _ => "incremental",
        };

    public static string Size(long? bytes) =>
        bytes switch
        {
            null => "",
            < 1 << 30 => string.Create(CultureInfo.InvariantCulture, $"{bytes / 1048576.0:0.0} MiB"),
            _ => string.Create(CultureInfo.InvariantCulture, $"{bytes / 1073741824.0:0.0} GiB"),
        };
}

/// <summary>The backups in a snapshot target: <c>volumes/NAME.backup</c> and <c>volumes/SERIES/ID.chunk</c>.</summary>
/// <remarks>Owns the target. Whoever writes or deletes in a series must hold <see cref="BackupLock.OfSeries"/>.</remarks>
/// <param name="target">Where they are.</param>
/// <param name="key">Opens them.</param>
/// <param name="retry">For a restore, which waits for a target that is away.</param>
public sealed class BackupRepository(ISnapshotTarget target, RecoveryKey key, TargetRetry? retry = null) : IDisposable
{
    private const string Folder = "volumes";

    private readonly SealedFolder _manifests = new(target, Folder, ".backup", key, retry);
    private readonly ChunkBuffers _buffers = new();
    private long _reportedDownloads;

    public string Place => target.Place;

    public ISnapshotTarget Target => target;

    internal RecoveryKey Key => key;

    internal string KeyId => key.Id;

    internal SealedFolder Sets { get; } = new(target, "sets", ".set", key, retry);

    internal SealedFolder DamageFiles { get; } = new(target, "damage", ".damage", key, retry);

    /// <summary>The sets that were read. They never change.</summary>
    internal ConcurrentDictionary<string, BackupSet> KnownSets { get; } = [];

    internal DamageRecords Damage => new(this);

    /// <summary>The backups of one series, or of all volumes and clusters, oldest first.</summary>
    public async Task<List<StoredBackup>> ListAsync(string? series, CancellationToken cancellationToken)
    {
        var backups = new List<StoredBackup>();
        foreach (var name in await ListNamesAsync(series, cancellationToken))
        {
            backups.Add(await ReadAsync(name, cancellationToken));
        }

        return backups;
    }

    /// <summary>Oldest first. Unlike <see cref="ListAsync"/>, it reads no backup.</summary>
    public async Task<List<BackupName>> ListNamesAsync(string? series, CancellationToken cancellationToken) =>
        [
            .. (await _manifests.ListAsync(series is null ? "" : $"{series}-", cancellationToken))
                .Keys.Select(BackupName.Parse)
                .OfType<BackupName>()
                .OrderBy(n => n.Taken),
        ];

    /// <exception cref="SnapshotException">The target refuses, or does not answer.</exception>
    public async Task<StoredBackup> ReadAsync(BackupName name, CancellationToken cancellationToken)
    {
        try
        {
            return new(
                name,
                await _manifests.ReadJsonAsync(name.ToString(), BackupJson.Default.BackupManifest, cancellationToken)
            );
        }
        catch (Exception e) when (SealedFolder.IsUnreadableFile(e))
        {
            return new(name, null, e.Message) { Failure = FailureOf(e) };
        }
    }

    /// <summary>Reads and authenticates the data of a backup.</summary>
    /// <param name="backup">The backup.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    /// <param name="isRead">Chooses the chunks that are read; all by default. The others must only exist.</param>
    /// <exception cref="BackupException">Something is missing or damaged.</exception>
    public async Task VerifyAsync(
        StoredBackup backup,
        CancellationToken cancellationToken,
        Func<BackupChunk, bool>? isRead = null
    )
    {
        var manifest = backup.RequireManifest();
        using var chunks = await OpenChunksAsync(backup.Name.Series, cancellationToken);
        var chosen = (await chunks.ChunksOfAsync(manifest.Layers, cancellationToken))
            .Where(chunk => isRead?.Invoke(chunk) != false || chunks.SizeOf(chunk.Id) != chunk.Bytes)
            .Select(chunk => chunk.Id);
        if (await chunks.FindDamageAsync(chosen.Distinct(), cancellationToken) is { Count: > 0 } damage)
        {
            var others = damage.Count > 1 ? $", and {damage.Count - 1} more files are missing or damaged" : "";
            throw new BackupException(damage.Values.First() + others)
            {
                IsDamage = true,
                Series = backup.Name.Series,
                Chunks = [.. damage.Keys],
            };
        }
    }

    public void Dispose()
    {
        _manifests.Dispose();
        Sets.Dispose();
        DamageFiles.Dispose();
        target.Dispose();
    }

    internal static ReadFailure FailureOf(Exception error) =>
        error switch
        {
            BackupException { IsDamage: true } => ReadFailure.Damaged,
            BackupException => ReadFailure.Foreign,
            _ => ReadFailure.Refused,
        };

    /// <summary>What was downloaded since the last call.</summary>
    internal long TakeDownloadedBytes()
    {
        var total = target.DownloadedBytes;
        return total - Interlocked.Exchange(ref _reportedDownloads, total);
    }

    internal Task<T> RetryAsync<T>(Func<Task<T>> read, CancellationToken cancellationToken) =>
        retry is null ? read() : retry.RunAsync(read, cancellationToken);

    internal async Task<ChunkStore> OpenChunksAsync(string series, CancellationToken cancellationToken)
    {
        var folder = new SealedFolder(target, $"{Folder}/{series}", ".chunk", key, retry);
        try
        {
            return new(folder, series, key, await folder.ListAsync("", cancellationToken), _buffers);
        }
        catch
        {
            folder.Dispose();
            throw;
        }
    }

    /// <summary>Makes a backup exist, if the target lists all of its chunks with the size that was sent.</summary>
    internal async Task<StoredBackup> CommitAsync(
        BackupName name,
        BackupManifest manifest,
        CancellationToken cancellationToken
    )
    {
        using var chunks = await OpenChunksAsync(name.Series, cancellationToken);
        var needed = await chunks.ChunksOfAsync(manifest.Layers, cancellationToken);
        if (needed.FirstOrDefault(chunk => chunks.SizeOf(chunk.Id) != chunk.Bytes) is { } lost)
        {
            throw new BackupException($"{Place} has not kept the chunk {lost.Id} as it was sent")
            {
                IsDamage = true,
                Series = name.Series,
                Chunks = [lost.Id],
            };
        }

        await _manifests.WriteJsonAsync(
            name.ToString(),
            manifest,
            BackupJson.Default.BackupManifest,
            cancellationToken
        );
        return new(name, manifest) { Bytes = needed.Sum(chunk => chunk.Bytes), SeriesBytes = chunks.StoredBytes };
    }

    /// <summary>Deletes backups of a series, and then the chunks that none of its other backups needs.</summary>
    /// <param name="series">The series.</param>
    /// <param name="names">The backups.</param>
    /// <param name="cancellationToken">Stops deleting.</param>
    /// <param name="kept">One that stays. If the target does not list it, its listing is not trusted.</param>
    /// <returns>Null, or why all chunks were kept.</returns>
    internal async Task<BackupException?> DeleteAsync(
        string series,
        IEnumerable<BackupName> names,
        CancellationToken cancellationToken,
        BackupName? kept = null
    )
    {
        foreach (var name in names)
        {
            await _manifests.DeleteAsync(name.ToString(), cancellationToken);
        }

        using var chunks = await OpenChunksAsync(series, cancellationToken);
        var remaining = await ListAsync(series, cancellationToken);
        if (kept is not null && !remaining.Exists(backup => backup.Name == kept))
        {
            return new($"No space is freed, because {Place} does not list the backup {kept}");
        }

        try
        {
            await chunks.DeleteAllExceptAsync(remaining.SelectMany(b => b.RequireManifest().Layers), cancellationToken);
            return null;
        }
        catch (BackupException e)
        {
            return new($"No space is freed while a backup of this volume is unreadable: {e.Message}")
            {
                IsDamage = e.IsDamage,
                Series = series,
                Chunks = e.Chunks,
            };
        }
    }
}
