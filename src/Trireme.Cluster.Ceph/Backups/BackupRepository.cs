using System.Globalization;
using System.Text.Json;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>A backup as the target lists it, with its manifest or the reason why that cannot be read.</summary>
public sealed record StoredBackup(BackupName Name, BackupManifest? Manifest, string? Error = null)
{
    /// <exception cref="BackupException">The manifest cannot be read.</exception>
    public BackupManifest RequireManifest() => Manifest ?? throw new BackupException(Error!);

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
/// <remarks>Owns the target. Whoever writes or deletes must hold <see cref="BackupLock.Backups"/>.</remarks>
public sealed class BackupRepository(ISnapshotTarget target, RecoveryKey key) : IDisposable
{
    private const string Folder = "volumes";

    private readonly SealedFolder _manifests = new(target, Folder, ".backup", key);
    private readonly ChunkBuffers _buffers = new();

    public string Place => target.Place;

    internal string KeyId => key.Id;

    /// <summary>The backups of one series, or of all volumes and clusters, oldest first.</summary>
    public async Task<List<StoredBackup>> ListAsync(string? series, CancellationToken cancellationToken)
    {
        var backups = new List<StoredBackup>();
        foreach (var name in (await ListNamesAsync(cancellationToken)).Where(n => series is null || n.Series == series))
        {
            backups.Add(await ReadAsync(name, cancellationToken));
        }

        return backups;
    }

    /// <summary>Oldest first. Unlike <see cref="ListAsync"/>, it reads no backup.</summary>
    public async Task<List<BackupName>> ListNamesAsync(CancellationToken cancellationToken) =>
        [
            .. (await _manifests.ListAsync(cancellationToken))
                .Keys.Select(BackupName.Parse)
                .OfType<BackupName>()
                .OrderBy(n => n.Taken),
        ];

    public async Task<StoredBackup> ReadAsync(BackupName name, CancellationToken cancellationToken)
    {
        try
        {
            using var buffer = new MemoryStream();
            var json = await _manifests.ReadAsync(name.ToString(), buffer, cancellationToken);
            return new(name, JsonSerializer.Deserialize(json.Span, BackupJson.Default.BackupManifest));
        }
        catch (Exception e) when (SealedFolder.IsUnreadableFile(e))
        {
            return new(name, null, e.Message);
        }
    }

    /// <summary>Reads and authenticates all data of a backup.</summary>
    /// <exception cref="BackupException">Something is missing or damaged.</exception>
    public async Task VerifyAsync(StoredBackup backup, CancellationToken cancellationToken)
    {
        using var chunks = await OpenChunksAsync(backup.Name.Series, cancellationToken);
        await chunks.VerifyAsync(backup.RequireManifest(), readData: true, cancellationToken);
    }

    public void Dispose()
    {
        _manifests.Dispose();
        target.Dispose();
    }

    internal Task<TargetLock?> ReadLockAsync(CancellationToken cancellationToken) =>
        target.ReadLockAsync(cancellationToken);

    internal async Task<ChunkStore> OpenChunksAsync(string series, CancellationToken cancellationToken)
    {
        var folder = new SealedFolder(target, $"{Folder}/{series}", ".chunk", key);
        try
        {
            return new(folder, series, key, await folder.ListAsync(cancellationToken), _buffers);
        }
        catch
        {
            folder.Dispose();
            throw;
        }
    }

    /// <summary>Makes a backup exist, if all its chunks still do.</summary>
    internal async Task CommitAsync(BackupName name, BackupManifest manifest, CancellationToken cancellationToken)
    {
        using var chunks = await OpenChunksAsync(name.Series, cancellationToken);
        await chunks.VerifyAsync(manifest, readData: false, cancellationToken);
        var json = JsonSerializer.SerializeToUtf8Bytes(manifest, BackupJson.Default.BackupManifest);
        using var scratch = new MemoryStream();
        await _manifests.WriteAsync(name.ToString(), json, scratch, cancellationToken);
    }

    /// <summary>Applies the retention to the series of a backup that was just taken, which always stays.</summary>
    /// <returns>Null, or why all chunks were kept.</returns>
    internal async Task<string?> PruneAsync(
        BackupName latest,
        SnapshotRetention retention,
        CancellationToken cancellationToken
    )
    {
        var names = (await ListNamesAsync(cancellationToken))
            .Where(name => name.Series == latest.Series && name.Taken <= latest.Taken)
            .ToDictionary(name => name + SnapshotName.Ending);
        var expired = retention.Expired(names.Keys, latest.Taken).Select(name => names[name]);
        return await DeleteAsync(latest.Series, expired, latest, cancellationToken);
    }

    /// <summary>Deletes backups of a series, and then the chunks that none of its other backups needs.</summary>
    /// <returns>Null, or why all chunks were kept.</returns>
    internal Task<string?> DeleteAsync(
        string series,
        IEnumerable<BackupName> names,
        CancellationToken cancellationToken
    ) => DeleteAsync(series, names, null, cancellationToken);

    private async Task<string?> DeleteAsync(
        string series,
        IEnumerable<BackupName> names,
        BackupName? latest,
        CancellationToken cancellationToken
    )
    {
        foreach (var name in names)
        {
            await _manifests.DeleteAsync(name.ToString(), cancellationToken);
        }

        using var chunks = await OpenChunksAsync(series, cancellationToken);
        var kept = await ListAsync(series, cancellationToken);
        if (latest is not null && !kept.Exists(backup => backup.Name == latest))
        {
            // With a stale listing, the data of the new backup would look unused.
            return $"No space is freed, because {Place} does not list the new backup {latest}";
        }

        try
        {
            await chunks.DeleteAllExceptAsync(kept.SelectMany(b => b.RequireManifest().Layers), cancellationToken);
            return null;
        }
        catch (BackupException e)
        {
            return $"No space is freed while a backup of this volume is unreadable: {e.Message}";
        }
    }
}
