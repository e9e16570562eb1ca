using System.Text.Json.Serialization;

namespace Trireme.Cluster.Backups;

/// <summary>Describes a backup. It names all data that a restore needs, so no backup depends on another one.</summary>
/// <param name="Source">What was backed up.</param>
/// <param name="Snapshot">The Ceph snapshot that was exported; empty for a local volume.</param>
/// <param name="Key">The ID of the recovery key.</param>
/// <param name="LastFull">When all data of this volume was last exported.</param>
/// <param name="UploadedBytes">What this backup added to the target.</param>
/// <param name="Layers">An image's streams, in the order of their import. For files, see <see cref="FileCatalog"/>.</param>
public sealed record BackupManifest(
    BackupSource Source,
    string Snapshot,
    string Key,
    DateTimeOffset LastFull,
    long UploadedBytes,
    IReadOnlyList<BackupLayer> Layers
)
{
    /// <summary>Of the RBD snapshot as it was exported. The next backup builds on it only if this matches.</summary>
    public string? Fingerprint { get; init; }

    /// <summary>The size of the files, with their headers. Null for an image, and from release 0.3.0.</summary>
    public long? ContentBytes { get; init; }

    /// <summary>The <see cref="Snapshots.BackupSite"/> that took it; null from release 0.3.0.</summary>
    public string? Site { get; init; }

    /// <summary>Why it may be inconsistent or unprotected.</summary>
    public string? Warning { get; init; }

    /// <summary>Until when Object Lock protects all of its chunks.</summary>
    public DateTimeOffset? LockedUntil { get; init; }

    /// <summary>The copies of other volumes that were taken at the same instant, and are restored with this one.</summary>
    public IReadOnlyList<string>? Peers { get; init; }
}

/// <summary>One exported stream.</summary>
/// <param name="Index">Hold the stream's list of chunks as JSON, which keeps the manifest small.</param>
public sealed record BackupLayer(IReadOnlyList<BackupChunk> Index);

/// <summary>A piece of a stream.</summary>
/// <param name="Id">A keyed hash of its content.</param>
/// <param name="Bytes">Its size in the target.</param>
public sealed record BackupChunk(string Id, long Bytes);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(BackupManifest))]
[JsonSerializable(typeof(List<BackupChunk>))]
internal sealed partial class BackupJson : JsonSerializerContext;
