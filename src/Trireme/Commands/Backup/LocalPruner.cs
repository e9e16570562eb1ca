using Trireme.Cluster;
using Trireme.Cluster.Snapshots;

namespace Trireme.Commands.Backup;

/// <summary>Prunes the data directory for one command. It keeps no history, because its disk was not sized for one.</summary>
internal sealed class LocalPruner(MachineDirectory directory, MachineConfig config) : IDisposable
{
    private bool _hasExpiredAny;

    public LocalSnapshots Snapshots { get; } =
        new(
            SnapshotTargets.Open(directory, null, TimeProvider.System),
            SnapshotOptions.SiteOf(directory)!,
            config.SnapshotRetention,
            MachineClock.Time
        );

    /// <returns>Null if the data directory is the cluster's target, whose own retention applies.</returns>
    public static LocalPruner? Open(MachineDirectory directory, MachineConfig config) =>
        config.SnapshotTarget?.TrimEnd('/') == directory.Snapshots ? null : new(directory, config);

    public static async Task PruneAsync(
        MachineDirectory directory,
        MachineConfig config,
        bool dryRun,
        CancellationToken cancellationToken
    )
    {
        using var pruner = Open(directory, config);
        await (pruner?.DeleteExpiredAsync(null, dryRun, cancellationToken) ?? Task.CompletedTask);
    }

    /// <summary>Deletes what has expired, or else what a new snapshot replaces on a nearly full disk.</summary>
    /// <param name="added">Null if the new snapshot is stored elsewhere.</param>
    /// <param name="cancellationToken">Stops deleting.</param>
    public async Task MakeRoomAsync(string? added, CancellationToken cancellationToken)
    {
        await DeleteExpiredAsync(added, dryRun: false, cancellationToken);
        if (added is null || _hasExpiredAny)
        {
            return;
        }

        var disk = DataDisk.Of(directory, config, directory.Snapshots);
        if (await Snapshots.FindReplacedAsync(added, disk, cancellationToken) is { } replaced)
        {
            await Snapshots.DeleteAsync(replaced, cancellationToken);
            Console.WriteLine($"Removed {replaced} early, because the disk is nearly full");
        }
    }

    public void Dispose() => Snapshots.Dispose();

    private async Task DeleteExpiredAsync(string? added, bool dryRun, CancellationToken cancellationToken)
    {
        foreach (var name in await Snapshots.FindExpiredAsync(added, cancellationToken))
        {
            await (dryRun ? Task.CompletedTask : Snapshots.DeleteAsync(name, cancellationToken));
            Console.WriteLine($"{(dryRun ? "Would remove" : "Removed")} {name}");
            _hasExpiredAny = true;
        }
    }
}
