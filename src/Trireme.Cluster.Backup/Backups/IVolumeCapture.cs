namespace Trireme.Cluster.Backups;

/// <summary>What a capture has stored.</summary>
/// <param name="Layers">See <see cref="BackupManifest.Layers"/>.</param>
/// <param name="IsIncremental">Whether it relies on the last backup.</param>
internal sealed record CapturedData(IReadOnlyList<BackupLayer> Layers, bool IsIncremental)
{
    public string Snapshot { get; init; } = "";

    public string? Fingerprint { get; init; }

    /// <summary>The size of the files; null for an image.</summary>
    public long? ContentBytes { get; init; }
}

/// <summary>Reads one volume for a backup, in steps, so that several volumes can be captured at one instant.</summary>
internal interface IVolumeCapture
{
    /// <summary>Does what can be done while the pods run.</summary>
    Task PrepareAsync(CancellationToken cancellationToken);

    /// <summary>Fixes the content that the backup will have.</summary>
    /// <param name="freeze">For how long the pods are frozen; null if they are not.</param>
    /// <param name="cancellationToken">Cancels the backup.</param>
    Task CaptureAsync(TimeSpan? freeze, CancellationToken cancellationToken);

    Task<CapturedData> ExportAsync(CancellationToken cancellationToken);

    /// <summary>Removes what the next backup does not need.</summary>
    Task CleanUpAsync(bool isCommitted, bool isStopping);
}
