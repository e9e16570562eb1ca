using Trireme.Ceph;

namespace Trireme.Cluster.Backups;

/// <summary>Creates a Ceph volume from a backup. The caller holds <see cref="BackupLock.Restores"/>.</summary>
/// <remarks>
/// The unfinished volume is noted in Ceph's monitors. A note in etcd could come back with an older snapshot, and get a
/// volume deleted that is long in use.
/// </remarks>
/// <param name="context">The server.</param>
/// <param name="isDrill">Whether the volume is discarded once it is filled. That needs the drills' lock instead.</param>
public sealed class VolumeRestorer(BackupContext context, bool isDrill = false)
{
    private const string RestoreKey = "trireme/restoring";
    private const string DrillKey = "trireme/drilling";

    private string NoteKey => isDrill ? DrillKey : RestoreKey;

    /// <summary>The volume that is being restored, or that an interrupted restore has left.</summary>
    public static Task<VolumeHandle?> UnfinishedAsync(CephClient ceph, CancellationToken cancellationToken) =>
        NotedAsync(ceph, RestoreKey, cancellationToken);

    /// <summary>The same for a drill.</summary>
    public static Task<VolumeHandle?> DrilledAsync(CephClient ceph, CancellationToken cancellationToken) =>
        NotedAsync(ceph, DrillKey, cancellationToken);

    /// <returns>The attributes for its PersistentVolume.</returns>
    /// <exception cref="BackupException">The volume exists, or the backup is damaged.</exception>
    internal async Task<Dictionary<string, string>?> RestoreAsync(
        BackupRepository repository,
        StoredBackup backup,
        VolumeHandle volume,
        CancellationToken cancellationToken
    )
    {
        await DiscardUnfinishedAsync(cancellationToken);
        var (manifest, transfer) = (backup.RequireManifest(), context.TransferOf(volume));
        if (await transfer.FindIdentityAsync(volume, cancellationToken) is not null)
        {
            throw new BackupException($"The volume {volume} exists, and is never overwritten");
        }

        using var chunks = await repository.OpenChunksAsync(backup.Name.Series, cancellationToken);
        await chunks.RequireAsync(manifest, cancellationToken);
        var staging = transfer.StagingFor(volume);
        var note = $"{staging} {Guid.NewGuid()}";
        await context.Ceph.RunAsync(
            new CephCommand("config-key set") { ["key"] = NoteKey, ["val"] = note },
            cancellationToken
        );
        try
        {
            var attributes = await transfer.ImportAsync(staging, manifest, chunks, cancellationToken);
            if (await ReadNoteAsync(context.Ceph, NoteKey, cancellationToken) != note)
            {
                throw new BackupException("This restore was suspended for too long, and its volume was discarded");
            }

            await (
                isDrill
                    ? transfer.DiscardAsync(staging, cancellationToken)
                    : transfer.PublishAsync(staging, volume, cancellationToken)
            );
            await RemoveNoteAsync(cancellationToken);
            return attributes;
        }
        catch
        {
            await TryDiscardAsync(note);
            throw;
        }
    }

    internal async Task DiscardUnfinishedAsync(CancellationToken cancellationToken)
    {
        if (await NotedAsync(context.Ceph, NoteKey, cancellationToken) is { } staging)
        {
            context.Report($"Removing the unfinished volume {staging}");
            await context.TransferOf(staging).DiscardAsync(staging, cancellationToken);
            await RemoveNoteAsync(cancellationToken);
        }
    }

    private static async Task<VolumeHandle?> NotedAsync(
        CephClient ceph,
        string key,
        CancellationToken cancellationToken
    ) => VolumeHandle.Parse((await ReadNoteAsync(ceph, key, cancellationToken))?.Split(' ')[0]);

    private static async Task<string?> ReadNoteAsync(CephClient ceph, string key, CancellationToken cancellationToken)
    {
        try
        {
            return await ceph.RunAsync(new CephCommand("config-key get") { ["key"] = key }, cancellationToken);
        }
        catch (CephException e) when (e.IsNotFound)
        {
            return null;
        }
    }

    private async Task TryDiscardAsync(string note)
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(2), context.Time);
        try
        {
            // With another note, the lock was lost and the volume may be another restore's.
            if (await ReadNoteAsync(context.Ceph, NoteKey, deadline.Token) == note)
            {
                await DiscardUnfinishedAsync(deadline.Token);
            }
        }
        catch (Exception e) when (e is CephException or OperationCanceledException)
        {
            context.Report($"The storage agent will remove the unfinished volume later: {e.Message}");
        }
    }

    private Task<string> RemoveNoteAsync(CancellationToken cancellationToken) =>
        context.Ceph.RunAsync(new CephCommand("config-key rm") { ["key"] = NoteKey }, cancellationToken);
}
