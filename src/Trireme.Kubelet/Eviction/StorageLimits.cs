using Trireme.Api;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Eviction;

/// <summary>Finds pods that take more of the node's disk than they may: over a limit of <c>ephemeral-storage</c> or the <c>sizeLimit</c> of an emptyDir.</summary>
/// <remarks>
/// To count millions of files takes seconds, so a pod is looked at the less often the longer that takes. https://kubernetes.io/docs/concepts/storage/ephemeral-storage/
/// </remarks>
internal sealed class StorageLimits(TimeProvider time)
{
    /// <summary>Counting takes at most one part in so many of the time.</summary>
    private const int Rest = 20;

    private readonly Dictionary<string, (long At, TimeSpan Pause)> _looks = new(StringComparer.Ordinal);

    /// <summary>Whether anything limits what the pod takes of the disk.</summary>
    public static bool IsLimited(Pod pod) =>
        PodResources.Limits(pod.Spec, ResourceName.EphemeralStorage) > 0
        || (pod.Spec?.Volumes ?? []).Exists(v => v.EmptyDir is { SizeLimit: not null } empty && empty.IsOnDisk());

    /// <summary>The pods that are over a limit, each with the message of its eviction.</summary>
    /// <param name="pods">All pods that run.</param>
    /// <param name="measure">Counts what a pod takes.</param>
    /// <param name="imagesApart">Whether containers write to another disk than that whose use is limited.</param>
    public IReadOnlyList<(Pod Pod, string Message)> Find(IReadOnlyList<Pod> pods, Func<Pod, PodDisk> measure, bool imagesApart)
    {
        foreach (var gone in _looks.Keys.Except(pods.Select(p => p.Uid())).ToList())
        {
            _looks.Remove(gone);
        }

        var found = new List<(Pod, string)>();
        foreach (var pod in pods.Where(p => !p.IsCritical() && IsLimited(p)))
        {
            if (_looks.TryGetValue(pod.Uid(), out var last) && time.GetElapsedTime(last.At) < last.Pause)
            {
                continue;
            }

            var began = time.GetTimestamp();
            if (Exceeded(pod, measure(pod), imagesApart) is { } message)
            {
                found.Add((pod, message));
            }

            _looks[pod.Uid()] = (time.GetTimestamp(), time.GetElapsedTime(began) * Rest);
        }

        return found;
    }

    /// <summary>Which limit is exceeded, in upstream's words; null when none is.</summary>
    public static string? Exceeded(Pod pod, PodDisk disk, bool imagesApart)
    {
        foreach (var volume in pod.Spec?.Volumes ?? [])
        {
            if (volume.EmptyDir?.SizeLimit is { } limit && limit.Value > 0 && disk.EmptyDirs.TryGetValue(volume.Name!, out var used) && used.Bytes > limit.Value)
            {
                return $"Usage of EmptyDir volume \"{volume.Name}\" exceeds the limit \"{limit.Canonical()}\". ";
            }
        }

        var total = PodResources.Limits(pod.Spec, ResourceName.EphemeralStorage);
        if (total > 0 && disk.Ephemeral.Bytes > total)
        {
            var format = pod.AllContainers().Select(LimitOf).FirstOrDefault(l => l is not null)?.Format ?? QuantityFormat.BinarySI;
            return $"Pod ephemeral local storage usage exceeds the total limit of containers {Quantity.Of(total, format)}. ";
        }

        foreach (var container in pod.AllContainers())
        {
            var own = disk.Containers.FirstOrDefault(c => c.Name == container.Name);
            if (LimitOf(container) is { } limit && own.Log.Bytes + (imagesApart ? 0 : own.Layer.Bytes) > limit.Value)
            {
                return $"Container {container.Name} exceeded its local ephemeral storage limit \"{limit.Canonical()}\". ";
            }
        }

        return null;
    }

    private static Quantity? LimitOf(Container container) =>
        PodResources.Amount(container.Resources?.Limits, ResourceName.EphemeralStorage) > 0 ? container.Resources!.Limits![ResourceName.EphemeralStorage] : default(Quantity?);
}
