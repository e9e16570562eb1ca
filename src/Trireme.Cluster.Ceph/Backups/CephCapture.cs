using Microsoft.Extensions.Logging;
using Trireme.Ceph;

namespace Trireme.Cluster.Backups;

/// <summary>Captures a replicated volume with a Ceph snapshot.</summary>
/// <param name="context">The server.</param>
/// <param name="volume">The volume.</param>
/// <param name="chunks">Receives the data.</param>
/// <param name="last">The last backup, whose snapshot stays until this one is committed.</param>
/// <param name="mayBuildOnLast">False for a full backup.</param>
internal sealed class CephCapture(
    BackupContext context,
    VolumeHandle volume,
    ChunkStore chunks,
    BackupManifest? last,
    bool mayBuildOnLast
) : IVolumeCapture
{
    private const int MaxExports = 3;

    private readonly IVolumeTransfer _transfer = context.TransferOf(volume);
    private readonly string _snapshot = $"{BackupName.SnapshotPrefix}{Guid.NewGuid():N}";
    private List<string> _earlier = [];

    /// <summary>Deletes those that backups created. The next backup deletes what is left.</summary>
    public static async Task DeleteSnapshotsAsync(
        BackupContext context,
        VolumeHandle volume,
        IEnumerable<string> snapshots,
        bool isStopping
    )
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(isStopping ? 3 : 120), context.Time);
        foreach (
            var snapshot in snapshots.Where(s => s.StartsWith(BackupName.SnapshotPrefix, StringComparison.Ordinal))
        )
        {
            try
            {
                await context.TransferOf(volume).DeleteSnapshotAsync(volume, snapshot, deadline.Token);
            }
            catch (Exception e) when (e is CephException or OperationCanceledException)
            {
                context.Logger.LogInformation(
                    "Snapshot {Snapshot} of {Volume} was not deleted: {Error}",
                    snapshot,
                    volume,
                    e.Message
                );
            }
        }
    }

    public async Task PrepareAsync(CancellationToken cancellationToken) =>
        _earlier = await _transfer.ListSnapshotsAsync(volume, cancellationToken);

    public Task CaptureAsync(TimeSpan? freeze, CancellationToken cancellationToken) =>
        _transfer.CreateSnapshotAsync(volume, _snapshot, cancellationToken);

    public async Task<CapturedData> ExportAsync(CancellationToken cancellationToken)
    {
        var hasBase = mayBuildOnLast && last is not null && (!_transfer.NeedsBase || _earlier.Contains(last.Snapshot));
        for (var attempt = 0; attempt < MaxExports; attempt++)
        {
            // No diff shows a late write into the base. In this order, one that lands after the check of the base
            // changes the new fingerprint, which this backup or the next one notices.
            var fingerprint = await _transfer.FingerprintAsync(volume, _snapshot, cancellationToken);
            var isIncremental =
                hasBase
                && last!.Fingerprint == await _transfer.FingerprintAsync(volume, last.Snapshot, cancellationToken)
                && await chunks.TryBuildOnAsync(last, cancellationToken);
            var parent = isIncremental ? last : null;
            var data = await _transfer.ExportAsync(volume, _snapshot, parent, chunks, cancellationToken);

            // A snapshot that is deleted during an export can read as empty, without an error.
            var present = await _transfer.ListSnapshotsAsync(volume, cancellationToken);
            var hasLostBase = parent is not null && _transfer.NeedsBase && !present.Contains(parent.Snapshot);
            if (!present.Contains(_snapshot) || hasLostBase)
            {
                throw new BackupException($"A snapshot of {volume} was deleted during the backup");
            }

            if (fingerprint == await _transfer.FingerprintAsync(volume, _snapshot, cancellationToken))
            {
                return data with { Snapshot = _snapshot, Fingerprint = fingerprint };
            }

            context.Report($"A late write changed the snapshot of {volume}, which is exported again");
        }

        throw new BackupException($"A client of {volume} keeps writing into its snapshot: check the node that uses it");
    }

    public Task CleanUpAsync(bool isCommitted, bool isStopping)
    {
        var nextBase = isCommitted ? _snapshot : last?.Snapshot;
        var obsolete = _earlier.Append(_snapshot).Where(snapshot => !_transfer.NeedsBase || snapshot != nextBase);
        return DeleteSnapshotsAsync(context, volume, obsolete, isStopping);
    }
}
