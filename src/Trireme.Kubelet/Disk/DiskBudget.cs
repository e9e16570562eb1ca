using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Component.Resources;
using Trireme.Kubelet.Os;
using Trireme.Primitives;

namespace Trireme.Kubelet.Disk;

/// <summary>Decides how much of a disk each <see cref="DiskUse"/> may take, and what is deleted for it.</summary>
/// <remarks>
/// Each use leaves a reserve free, and a more important use has a smaller one. A use that reaches its reserve first has
/// the earlier uses on the same file system deleted, in their order and only as far as needed. Nothing is deleted for a
/// request that would fail anyway, and what cannot be fetched again is deleted only if that ends the shortage.
/// </remarks>
internal sealed class DiskBudget(KubeletOptions options)
{
    private const long MaxMarginOfCopies = 5L << 30;

    // Filled while the kubelet is wired, and only read afterwards.
    private readonly SortedDictionary<DiskUse, IReclaimable> _holders = [];

    public Func<string, (long Total, long Free)> SpaceOf { get; init; } = Linux.DiskSpace;

    /// <summary>For the uses whose data cannot be fetched again. The others must not write into borrowed space.</summary>
    public Func<string, (long Total, long Free)>? SpaceWithoutScratchOf { get; init; }

    public ILogger Logger { get; init; } = NullLogger.Instance;

    public void Register(DiskUse use, IReclaimable holder) => _holders.Add(use, holder);

    /// <summary>What a use may take now. It is negative if the use must give space back.</summary>
    public long SpareBytes(DiskUse use, string directory)
    {
        var spaceOf = use >= DiskUse.Trash ? SpaceWithoutScratchOf ?? SpaceOf : SpaceOf;
        var (total, free) = spaceOf(directory);
        return free - ReserveOf(use, total);
    }

    /// <summary>So little that freeing it is not worth the loss of data.</summary>
    public long NegligibleBytes(string directory) => DiskReserves.Negligible(SpaceOf(directory).Total);

    /// <summary>An estimate of what a use could take after <see cref="MakeRoomAsync"/>.</summary>
    public async Task<long> ObtainableBytesAsync(DiskUse use, string directory, CancellationToken cancellationToken) =>
        SpareBytes(use, directory) + BytesOf(await FindDonorsAsync(use, directory, cancellationToken));

    /// <summary>Like <see cref="ObtainableBytesAsync"/>, but certain if the result reaches the size.</summary>
    /// <remarks>Images share layers, so only deleting them shows what they free.</remarks>
    public async Task<long> ConfirmRoomAsync(
        DiskUse use,
        string directory,
        long bytes,
        CancellationToken cancellationToken
    )
    {
        var donors = await FindDonorsAsync(use, directory, cancellationToken);
        var images = donors.Find(donor => donor.Use == DiskUse.UnusedImages);
        var certain = BytesOf(donors) - (images?.Space.Bytes ?? 0);
        if (Room() + images?.Space.Bytes < bytes)
        {
            return Room() + images!.Space.Bytes;
        }

        if (images is not null && Room() < bytes)
        {
            await FreeAsync(images, () => Room() >= bytes, cancellationToken);
        }

        return Room();

        long Room() => SpareBytes(use, directory) + certain;
    }

    /// <summary>Frees space for a use, and returns what it may take now.</summary>
    /// <param name="use">Who needs it.</param>
    /// <param name="directory">Where it is needed.</param>
    /// <param name="bytes">The size of the request. With 0, the use only wants to keep what it has.</param>
    /// <param name="cancellationToken">Stops the deletions.</param>
    public async Task<long> MakeRoomAsync(
        DiskUse use,
        string directory,
        long bytes,
        CancellationToken cancellationToken
    )
    {
        if (Shortage() < 0)
        {
            return SpareBytes(use, directory);
        }

        // Copies are no reason to delete images, unless at least some of them can stay.
        var donors = await FindDonorsAsync(use, directory, cancellationToken);
        var keepsCopies = bytes == 0 && use == DiskUse.ImageCopies;
        var own = keepsCopies ? (await MeasureAsync(use, cancellationToken)).Bytes : 0;
        var isHopeless = (bytes > 0 || keepsCopies) && BytesOf(donors) + own < Shortage();
        foreach (var donor in isHopeless ? [] : donors)
        {
            var canBeFetchedAgain = donor.Use <= DiskUse.ImageCopies;
            if (Shortage() >= 0 && (canBeFetchedAgain || donor.Space.Bytes > Shortage()))
            {
                await FreeAsync(donor, () => Shortage() < 0, cancellationToken);
            }
        }

        return SpareBytes(use, directory);

        long Shortage() => bytes - SpareBytes(use, directory);
    }

    /// <summary>Makes room for the trash. While images may yet free some, it stays unless evictions are near.</summary>
    /// <param name="directory">Where it is.</param>
    /// <param name="isRecent">What was just deleted is the most likely to be wanted back, so it stays longer.</param>
    /// <param name="cancellationToken">Stops the deletions.</param>
    public async Task<bool> CanKeepTrashAsync(string directory, bool isRecent, CancellationToken cancellationToken)
    {
        var spare = await MakeRoomAsync(DiskUse.Trash, directory, 0, cancellationToken);
        var isEvictionFar = SpareBytes(DiskUse.Workloads, directory) > -spare;

        // The last quarter of the margin is the time to erase it before the node has disk pressure.
        var isEvictionImminent = SpareBytes(DiskUse.Workloads, directory) * 3 <= -spare;
        return spare > 0
            || (isRecent && !isEvictionImminent)
            || (isEvictionFar && (await MeasureAsync(DiskUse.UnusedImages, cancellationToken)).IsIncomplete);
    }

    private static long BytesOf(List<Donor> donors) => donors.Sum(donor => donor.Space.Bytes);

    private long ReserveOf(DiskUse use, long total)
    {
        var eviction = options.Reserved(EvictionSignal.NodeFsAvailable, total);
        return use switch
        {
            >= DiskUse.RotatedLogs => eviction,
            DiskUse.Trash => DiskReserves.Trash(total, eviction),
            DiskUse.Backups => DiskReserves.Backups(total, eviction),
            _ => HighestThreshold(total) + Math.Min(total / 20, MaxMarginOfCopies),
        };
    }

    private long HighestThreshold(long total) =>
        options
            .EvictionThresholds.Where(threshold =>
                threshold.Signal is EvictionSignal.NodeFsAvailable or EvictionSignal.ImageFsAvailable
            )
            .Select(threshold => threshold.Value.Of(total))
            .Append((long)(total * (1 - options.ImageGcHighThreshold)))
            .Max();

    private async Task<List<Donor>> FindDonorsAsync(DiskUse use, string directory, CancellationToken cancellationToken)
    {
        List<Donor> donors = [];
        foreach (var lower in _holders.Keys.Where(other => other < use))
        {
            var space = await MeasureAsync(lower, cancellationToken);
            if (space.Bytes > 0 && Linux.DeviceOf(space.Directory) == Linux.DeviceOf(directory))
            {
                donors.Add(new(lower, space));
            }
        }

        return donors;
    }

    // One holder's failure must not keep the others from making room, or pods from being evicted.
    private async Task<ReclaimableSpace> MeasureAsync(DiskUse use, CancellationToken cancellationToken)
    {
        try
        {
            return _holders.TryGetValue(use, out var holder) ? await holder.MeasureAsync(cancellationToken) : default;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            Logger.LogDebug("Failed to measure {Use}: {Error}", use, error.Message);
            return new() { IsIncomplete = true };
        }
    }

    private async Task FreeAsync(Donor donor, Func<bool> isEnough, CancellationToken cancellationToken)
    {
        try
        {
            await _holders[donor.Use].FreeAsync(isEnough, cancellationToken);
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            Logger.LogWarning("Failed to free the disk space of {Use}: {Error}", donor.Use, error.Message);
        }
    }

    private sealed record Donor(DiskUse Use, ReclaimableSpace Space);
}
