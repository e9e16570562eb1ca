using Microsoft.Extensions.Logging;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;

namespace Trireme.Kubelet.Containers;

/// <summary>
/// Removes containers and sandboxes that nobody looks at any more: of each container the two newest are kept, for its last
/// state and <c>logs --previous</c>.
/// </summary>
internal sealed class ContainerGarbageCollector(ICri cri, TimeProvider time, ILogger<ContainerGarbageCollector> logger)
{
    private const int Kept = 2;
    private static readonly TimeSpan s_period = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_minimumAge = TimeSpan.FromMinutes(1);

    /// <summary>Null where the pod network's leases are not known.</summary>
    public LeakedAddresses? Addresses { get; init; }

    public Task RunAsync(CancellationToken cancellationToken) => Loops.EveryAsync(s_period, time, stop => CollectAsync(stop), cancellationToken);

    /// <summary>Removes what is superfluous.</summary>
    /// <param name="cancellationToken">Ends it.</param>
    /// <param name="hasEnded">Pods, by uid, of which nothing is kept, because room is short; null for none.</param>
    public async Task CollectAsync(CancellationToken cancellationToken, Func<string, bool>? hasEnded = null)
    {
        try
        {
            var before = CriTime.ToNanoseconds(time.GetUtcNow() - s_minimumAge);
            var containers = await cri.ListContainersAsync(null, cancellationToken);
            var ended = containers.Where(c => c.State == ContainerState.ContainerExited && hasEnded?.Invoke(RuntimeLabels.PodUidOf(c.Labels)) == true);
            foreach (var container in Superfluous(containers, before).Union(ended))
            {
                var status = await cri.ContainerStatusAsync(container.Id, cancellationToken);
                await cri.RemoveContainerAsync(container.Id, cancellationToken);
                RemoveLogs(status?.LogPath);
            }

            containers = await cri.ListContainersAsync(null, cancellationToken);
            var sandboxes = await cri.ListPodSandboxAsync(null, cancellationToken);
            foreach (var sandbox in Superfluous(sandboxes, containers, before))
            {
                await cri.StopPodSandboxAsync(sandbox.Id, cancellationToken);
                await cri.RemovePodSandboxAsync(sandbox.Id, cancellationToken);
            }

            // Only the periodic rounds are far enough apart to count as two observations.
            var isPeriodic = hasEnded is null;
            if (isPeriodic && Addresses is not null
                && await Addresses.ReleaseAsync(sandboxes.Select(s => s.Id).ToHashSet(), cancellationToken) is > 0 and var released)
            {
                logger.LogWarning("Released {Count} pod addresses of sandboxes that no longer exist", released);
            }
        }
        catch (Exception e) when (e is CriException or IOException)
        {
            logger.LogWarning("Container garbage collection failed: {Error}", e.Message);
        }
    }

    /// <summary>Exited containers that are neither among the newest of their name nor younger than a minute.</summary>
    public static IEnumerable<Container> Superfluous(IEnumerable<Container> containers, long createdBefore) =>
        containers.GroupBy(c => (RuntimeLabels.PodUidOf(c.Labels), c.Metadata?.Name))
            .SelectMany(g => g.OrderByDescending(c => (c.Metadata?.Attempt ?? 0, c.CreatedAt)).Skip(Kept))
            .Where(c => c.State == ContainerState.ContainerExited && c.CreatedAt < createdBefore);

    /// <summary>Stopped sandboxes that hold no container and are not their pod's newest.</summary>
    public static IEnumerable<PodSandbox> Superfluous(IEnumerable<PodSandbox> sandboxes, IEnumerable<Container> containers, long createdBefore)
    {
        var used = containers.Select(c => c.PodSandboxId).ToHashSet(StringComparer.Ordinal);
        return sandboxes.GroupBy(s => RuntimeLabels.PodUidOf(s.Labels))
            .SelectMany(g => g.OrderByDescending(s => (s.Metadata?.Attempt ?? 0, s.CreatedAt)).Skip(1))
            .Where(s => s.State == PodSandboxState.SandboxNotready && !used.Contains(s.Id) && s.CreatedAt < createdBefore);
    }

    private static void RemoveLogs(string? path)
    {
        if (path is { Length: > 0 } && Path.GetDirectoryName(path) is { } directory && Directory.Exists(directory))
        {
            foreach (var file in Directory.EnumerateFiles(directory, Path.GetFileName(path) + "*"))
            {
                File.Delete(file);
            }
        }
    }
}
