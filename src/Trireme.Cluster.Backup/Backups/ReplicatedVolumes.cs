namespace Trireme.Cluster.Backups;

/// <summary>What backups need of replicated storage. A volume is named by its CSI handle.</summary>
public abstract class ReplicatedVolumes : IDisposable
{
    public void Dispose()
    {
        Close();
        GC.SuppressFinalize(this);
    }

    /// <summary>Null if the volume does not exist, or is still being restored.</summary>
    internal abstract Task<string?> FindSeriesAsync(
        BackupContext context,
        string handle,
        CancellationToken cancellationToken
    );

    /// <param name="context">The server.</param>
    /// <param name="handle">The volume.</param>
    /// <param name="chunks">Receives the data.</param>
    /// <param name="last">Its last copy.</param>
    /// <param name="mayBuildOnLast">False to read all of it.</param>
    internal abstract IVolumeCapture Capture(
        BackupContext context,
        string handle,
        ChunkStore chunks,
        BackupManifest? last,
        bool mayBuildOnLast
    );

    /// <summary>Removes what the storage keeps so that the next copy can build on this one.</summary>
    internal abstract Task ForgetAsync(BackupContext context, BackupManifest manifest);

    /// <summary>Creates a volume with the data of a copy, and returns the attributes for its PersistentVolume.</summary>
    /// <remarks>A drill discards the volume once it is filled.</remarks>
    internal abstract Task<Dictionary<string, string>?> RestoreAsync(
        BackupContext context,
        BackupRepository repository,
        StoredBackup backup,
        string handle,
        bool isDrill,
        CancellationToken cancellationToken
    );

    /// <summary>Removes what a killed drill has left.</summary>
    internal abstract Task DiscardDrillAsync(BackupContext context, CancellationToken cancellationToken);

    /// <summary>The attributes for a volume's PersistentVolume; null unless the volume exists and is complete.</summary>
    internal abstract Task<Dictionary<string, string>?> FindAsync(
        BackupContext context,
        string handle,
        CancellationToken cancellationToken
    );

    /// <summary>Whether what a PersistentVolume with these attributes refers to is gone.</summary>
    internal abstract Task<bool> IsMissingAsync(
        BackupContext context,
        string handle,
        Dictionary<string, string>? attributes,
        CancellationToken cancellationToken
    );

    protected abstract void Close();
}
