using System.Globalization;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Membership;
using Trireme.Storage;

namespace Trireme.Cluster.Snapshots;

/// <summary>Proves a snapshot: restores it into a store of its own, on loopback, and compares what that serves with what was saved.</summary>
public sealed class RestoreDrill(MachineDirectory directory, EngineChoice engines, TimeProvider time)
{
    // etcd preallocates two segments of its write-ahead log.
    private const long LogBytes = 128 << 20;

    /// <summary>Runs it.</summary>
    /// <param name="snapshot">The snapshot from its beginning.</param>
    /// <param name="key">Opens it.</param>
    /// <param name="cancellationToken">Ends it; nothing is left.</param>
    /// <exception cref="SnapshotException">The snapshot is damaged, or what comes of it is not what was saved.</exception>
    public async Task<DrillResult> RunAsync(Stream snapshot, RecoveryKey key, CancellationToken cancellationToken)
    {
        var start = time.GetTimestamp();
        using var work = await SnapshotWork.BeginAsync(directory, time, cancellationToken);
        var disk = DataDisk.Of(directory, MachineConfig.TryLoad(directory));
        var (header, manifest) = await SnapshotArchive.OpenAsync(
            snapshot, key, work["db"], cancellationToken, saved => work.RequireSpace(disk.NeededForScratch((2 * saved.DatabaseLength) + LogBytes), "a test restore"));
        var restored = await StoreRebuild.RunAsync(StoreRebuild.Find(engines), work["db"], work["etcd"], ("drill", new Uri("https://127.0.0.1:1")), Revision.None, time, cancellationToken);
        await using var store = await LoopbackStore.StartAsync(engines, work["store"], work["etcd"], alone: false, time, cancellationToken);
        var served = await store.Client.ContentsAsync(store.Endpoint, cancellationToken);
        if (served.Digest != manifest.Contents || served.Count != header.Objects)
        {
            throw new SnapshotException($"The restored data does not match the snapshot: {Difference(manifest.Objects, served.Objects)}");
        }

        if (served.Revision.Value < restored.Revision.Value + StoreSuccession.Margin)
        {
            throw new SnapshotException("The restored etcd revision is not higher than the revisions that clients have seen");
        }

        var finished = time.GetUtcNow();
        return new DrillResult(finished, header.Objects, finished - header.Created, time.GetElapsedTime(start));
    }

    private static string Difference(IReadOnlyDictionary<string, long> saved, IReadOnlyDictionary<string, long> served)
    {
        var resource = saved.Keys.Union(served.Keys).FirstOrDefault(r => saved.GetValueOrDefault(r) != served.GetValueOrDefault(r));
        return resource is null ? "the objects differ"
            : string.Create(CultureInfo.InvariantCulture, $"{saved.GetValueOrDefault(resource)} {resource} were saved, {served.GetValueOrDefault(resource)} were restored");
    }
}

/// <summary>What a drill has shown.</summary>
/// <param name="Finished">When it was done.</param>
/// <param name="Objects">How many objects came back.</param>
/// <param name="Age">Age of the snapshot: what was written since would be lost (recovery point).</param>
/// <param name="Duration">How long it took until the restored store served (recovery time, without that of the machine).</param>
public sealed record DrillResult(DateTimeOffset Finished, long Objects, TimeSpan Age, TimeSpan Duration);
