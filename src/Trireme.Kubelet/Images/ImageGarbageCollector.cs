using Microsoft.Extensions.Logging;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Images;

/// <summary>Removes unused images, the longest unused first, when the disk they lie on gets full.</summary>
internal sealed class ImageGarbageCollector(ICri cri, double highThreshold, double lowThreshold, TimeProvider time, ILogger<ImageGarbageCollector> logger)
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

    /// <summary>Frees the space of copies for other nodes, before an image or a pod has to go.</summary>
    public Action? TrimCopies { get; init; }

    public Task RunAsync(CancellationToken cancellationToken) => Loops.EveryAsync(s_period, time, stop => CollectAsync(highThreshold, stop), cancellationToken);

    /// <summary>Removes images while more than <paramref name="threshold"/> of the disk is used, down to the low threshold.</summary>
    public async Task CollectAsync(double threshold, CancellationToken cancellationToken)
    {
        TrimCopies?.Invoke();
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
                if (UsedShare(place) <= lowThreshold)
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

    /// <summary>Removes all images that nobody uses, however much room there is by now: pods would have to go instead.</summary>
    public async Task RemoveUnusedAsync(CancellationToken cancellationToken)
    {
        TrimCopies?.Invoke();
        try
        {
            foreach (var image in await UnusedAsync(cancellationToken))
            {
                await RemoveAsync(image, cancellationToken);
            }
        }
        catch (CriException e)
        {
            logger.LogWarning("Image garbage collection failed: {Error}", e.Message);
        }
    }

    private Task RemoveAsync(Cri.V1.Image image, CancellationToken cancellationToken)
    {
        logger.LogInformation("Removing image {Image} to free {Bytes} bytes", image.Id, image.Size);
        return cri.RemoveImageAsync(image.Id, cancellationToken);
    }

    private static double UsedShare(string place) => Linux.DiskSpace(place) is var (total, available) && total > 0 ? 1 - ((double)available / total) : 0;

    private static bool IsKept(Cri.V1.Image image) =>
        image.Pinned || image.RepoTags.Concat(image.RepoDigests).Any(n => n.StartsWith(ImportedPrefix, StringComparison.Ordinal));

    /// <summary>What may be removed, the longest unused first.</summary>
    private async Task<List<Cri.V1.Image>> UnusedAsync(CancellationToken cancellationToken)
    {
        var images = await cri.ListImagesAsync(cancellationToken);
        var inUse = (await cri.ListContainersAsync(null, cancellationToken)).SelectMany(c =>
            new[] { c.Image?.Image ?? "", c.ImageRef, c.ImageId }
                .Concat(c.Annotations.TryGetValue(RuntimeLabels.ImageVolumes, out var volumes) ? volumes.Split(',', StringSplitOptions.RemoveEmptyEntries) : [])).ToHashSet();
        var now = time.GetUtcNow();
        var unused = new List<(DateTimeOffset LastUsed, Cri.V1.Image Image)>();
        lock (_lock)
        {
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

                _usage[image.Id] = known;
            }

            foreach (var gone in _usage.Keys.Except(images.Select(i => i.Id)).ToList())
            {
                _usage.Remove(gone);
            }
        }

        return [.. unused.OrderBy(u => u.LastUsed).Select(u => u.Image)];
    }

    private readonly record struct Usage(DateTimeOffset FirstSeen, DateTimeOffset LastUsed);
}
