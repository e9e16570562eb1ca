using Microsoft.Extensions.Logging;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Disk;
using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Images;

/// <summary>Removes unused images, the longest unused first, when the disk they lie on gets full or the <see cref="DiskBudget"/> needs their space.</summary>
internal sealed class ImageGarbageCollector(ICri cri, double highThreshold, double lowThreshold, TimeProvider time, ILogger<ImageGarbageCollector> logger) : IReclaimable
{
    /// <summary>
    /// No registry has what is named so: once removed it would be gone. Among them is the image of every sandbox, which no container ever shows as its own.
    /// </summary>
    private const string ImportedPrefix = "localhost/";

    private static readonly TimeSpan s_period = TimeSpan.FromMinutes(5);

    /// <summary>An image that was just pulled has no container yet.</summary>
    private static readonly TimeSpan s_minimumAge = TimeSpan.FromMinutes(2);

    // Guards what is known of images: the usual round and eviction come at the same time.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Usage> _usage = new(StringComparer.Ordinal);

    private volatile bool _hasYoungImages;

    /// <summary>Frees the space of copies for other nodes, before an imported image has to go.</summary>
    public Action? TrimCopies { get; init; }

    public Func<string, (long Total, long Free)> SpaceOf { get; init; } = Linux.DiskSpace;

    public Task RunAsync(CancellationToken cancellationToken) => Loops.EveryAsync(s_period, time, stop => CollectAsync(highThreshold, stop), cancellationToken);

    /// <summary>Removes images while more than <paramref name="threshold"/> of the disk is used, down to the low threshold.</summary>
    public async Task CollectAsync(double threshold, CancellationToken cancellationToken)
    {
        try
        {
            var unused = await UnusedAsync(cancellationToken);
            var place = (await cri.ImageFsInfoAsync(cancellationToken)).FirstOrDefault()?.FsId?.Mountpoint;
            if (place is null || !Directory.Exists(place) || UsedShare(place) <= threshold)
            {
                return;
            }

            foreach (var image in unused)
            {
                // An imported image may have no registry, so it stays until the high threshold demands it.
                if (!IsPulled(image))
                {
                    TrimCopies?.Invoke();
                }

                if (UsedShare(place) <= (IsPulled(image) ? lowThreshold : threshold))
                {
                    return;
                }

                await RemoveAsync(image, cancellationToken);
            }
        }
        catch (Exception e) when (e is CriException or IOException)
        {
            logger.LogWarning("Image garbage collection failed: {Error}", e.Message);
        }
    }

    /// <summary>Removes all images that nobody uses, because pods would have to go instead. Imported ones go only until the shortage has ended.</summary>
    public async Task RemoveUnusedAsync(Func<Task<bool>> isRelieved, CancellationToken cancellationToken)
    {
        TrimCopies?.Invoke();
        try
        {
            foreach (var image in await UnusedAsync(cancellationToken))
            {
                if (!IsPulled(image) && await isRelieved())
                {
                    return;
                }

                await RemoveAsync(image, cancellationToken);
            }
        }
        catch (CriException e)
        {
            logger.LogWarning("Image garbage collection failed: {Error}", e.Message);
        }
    }

    public async Task<ReclaimableSpace> MeasureAsync(CancellationToken cancellationToken)
    {
        if (await cri.ImageFsInfoAsync(cancellationToken) is not [{ FsId.Mountpoint: { } place } store, ..])
        {
            return default;
        }

        // An image's size is that of its download, and counts shared layers again. So it only tells its share of the unpacked store.
        var unused = (await UnusedAsync(cancellationToken)).Where(IsPulled).Sum(image => (double)image.Size);
        var all = (await cri.ListImagesAsync(cancellationToken)).Sum(image => (double)image.Size);
        var bytes = store.UsedBytes is { Value: > 0 and var used } && all > 0 ? used * Math.Min(1, unused / all) : unused;
        return new(place, (long)bytes) { IsIncomplete = _hasYoungImages };
    }

    public async Task FreeAsync(Func<bool> isEnough, CancellationToken cancellationToken)
    {
        // Listed again for each, because a pod may have begun to use the next one.
        HashSet<string> tried = [];
        while (!isEnough() && (await UnusedAsync(cancellationToken)).Find(image => IsPulled(image) && tried.Add(image.Id)) is { } next)
        {
            await RemoveAsync(next, cancellationToken);
        }
    }

    private static bool IsPulled(Cri.V1.Image image) => image.RepoDigests.Count > 0;

    private Task RemoveAsync(Cri.V1.Image image, CancellationToken cancellationToken)
    {
        logger.LogInformation("Removing image {Image} to free {Bytes} bytes", image.Id, image.Size);
        return cri.RemoveImageAsync(image.Id, cancellationToken);
    }

    private double UsedShare(string place) => SpaceOf(place) is var (total, available) && total > 0 ? 1 - ((double)available / total) : 0;

    private static bool IsKept(Cri.V1.Image image) =>
        image.Pinned || image.RepoTags.Concat(image.RepoDigests).Any(n => n.StartsWith(ImportedPrefix, StringComparison.Ordinal));

    /// <summary>What may be removed: pulled images before imported ones that have not run since another tag arrived, and the longest unused first.</summary>
    private async Task<List<Cri.V1.Image>> UnusedAsync(CancellationToken cancellationToken)
    {
        var images = await cri.ListImagesAsync(cancellationToken);
        var inUse = (await cri.ListContainersAsync(null, cancellationToken)).SelectMany(c =>
            new[] { c.Image?.Image ?? "", c.ImageRef, c.ImageId }
                .Concat(c.Annotations.TryGetValue(RuntimeLabels.ImageVolumes, out var volumes) ? volumes.Split(',', StringSplitOptions.RemoveEmptyEntries) : [])).ToHashSet();
        var now = time.GetUtcNow();
        var unused = new List<(DateTimeOffset LastUsed, Cri.V1.Image Image)>();
        HashSet<string> superseded;
        lock (_lock)
        {
            var hasYoung = false;
            foreach (var image in images)
            {
                var known = _usage.GetValueOrDefault(image.Id, new Usage(now, now));
                if (IsKept(image) || inUse.Contains(image.Id) || image.RepoTags.Concat(image.RepoDigests).Any(inUse.Contains))
                {
                    known = known with { LastUsed = now };
                }
                else if (now - known.FirstSeen >= s_minimumAge)
                {
                    unused.Add((known.LastUsed, image));
                }
                else
                {
                    hasYoung = true;
                }

                _usage[image.Id] = known;
            }

            _hasYoungImages = hasYoung;
            superseded = FindSuperseded(images);
            foreach (var gone in _usage.Keys.Except(images.Select(i => i.Id)).ToList())
            {
                _usage.Remove(gone);
            }
        }

        return [.. unused.Where(u => IsPulled(u.Image) || superseded.Contains(u.Image.Id)).OrderByDescending(u => IsPulled(u.Image)).ThenBy(u => u.LastUsed).Select(u => u.Image)];
    }

    // An import may be the only source of an image. An evicted pod, or one that fails over to this node, could never start without it.
    private HashSet<string> FindSuperseded(IReadOnlyList<Cri.V1.Image> images)
    {
        var arrivals = images.SelectMany(image => image.RepoTags.Select(RepositoryOf), (image, repository) => (repository, image.Id))
            .ToLookup(tag => tag.repository, tag => _usage[tag.Id].FirstSeen);
        return [.. images.Where(image => image.RepoTags.All(tag => arrivals[RepositoryOf(tag)].Max() > _usage[image.Id].LastUsed)).Select(image => image.Id)];

        static string RepositoryOf(string tag) => ImageReference.TryParse(tag, out var name) ? $"{name.Registry}/{name.Repository}" : tag;
    }

    private readonly record struct Usage(DateTimeOffset FirstSeen, DateTimeOffset LastUsed);
}
