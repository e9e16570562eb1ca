namespace Trireme.Ceph;

/// <summary>What a new volume is copied from.</summary>
/// <param name="Volume">The original.</param>
/// <param name="Snapshot">The name of one of its snapshots; null for its current content.</param>
public sealed record CloneSource(VolumeHandle Volume, string? Snapshot = null);

/// <summary>The volumes of one <see cref="VolumeKind"/>. Every call can be repeated after a failure.</summary>
public interface IVolumeStore
{
    /// <summary>Creates a volume. An existing one keeps its data.</summary>
    /// <returns>Its CSI volume attributes, or null while it is not ready.</returns>
    Task<Dictionary<string, string>?> CreateAsync(
        string name,
        long bytes,
        CloneSource? source,
        CancellationToken cancellationToken
    );

    Task SetMetadataAsync(string name, string key, string value, CancellationToken cancellationToken);

    /// <summary>Enlarges a volume, unless it is that large already.</summary>
    Task GrowAsync(string name, long bytes, CancellationToken cancellationToken);

    /// <summary>Deletes a volume, and keeps its VolumeSnapshots.</summary>
    Task DeleteAsync(string name, CancellationToken cancellationToken);

    Task CreateSnapshotAsync(SnapshotHandle snapshot, CancellationToken cancellationToken);

    /// <summary>The bytes that a restored volume needs; 0 if unknown. Fails if the snapshot is missing.</summary>
    Task<long> GetSnapshotSizeAsync(SnapshotHandle snapshot, CancellationToken cancellationToken);

    Task DeleteSnapshotAsync(SnapshotHandle snapshot, CancellationToken cancellationToken);
}
