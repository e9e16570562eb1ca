using Trireme.Api.Models.Core.V1;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.ImageLocality;

/// <summary>Prefers nodes that have the pod's images; an image counts less the fewer nodes have it, lest all pods follow it to one node.</summary>
internal sealed class ImageLocalityPlugin : IPreScorePlugin, IScorePlugin
{
    private const long Megabyte = 1024 * 1024;

    /// <summary>Below this a pull is too quick to matter.</summary>
    private const long MinThreshold = 23 * Megabyte;

    /// <summary>Above this, per image, more makes no difference.</summary>
    private const long MaxContainerThreshold = 1000 * Megabyte;

    private static readonly CycleStateKey<State> s_key = new();

    public string Name => "ImageLocality";

    public SchedulingStatus PreScore(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Snapshot snapshot)
    {
        var images = Images(pod.Pod).Select(name => snapshot.Images.Sizes(NormalizedName(name ?? ""))).ToArray();
        if (Array.TrueForAll(images, sizes => sizes is null))
        {
            return SchedulingStatus.Skip;
        }

        state.Write(s_key, new State(images, snapshot.Count));
        return SchedulingStatus.Success;
    }

    public long Score(CycleState state, PodInfo pod, NodeInfo node)
    {
        var (images, totalNodes) = state.Read(s_key)!;
        long sum = 0;
        foreach (var sizes in images)
        {
            if (sizes is not null && sizes.TryGetValue(node, out var size))
            {
                sum += (long)(size * ((double)sizes.Count / totalNodes));
            }
        }

        var maxThreshold = MaxContainerThreshold * images.Length;
        return NodeScore.Max * (Math.Clamp(sum, MinThreshold, maxThreshold) - MinThreshold) / (maxThreshold - MinThreshold);
    }

    private static IEnumerable<string?> Images(Pod pod) =>
        (pod.Spec?.InitContainers ?? []).Concat(pod.Spec?.Containers ?? []).Select(c => c.Image)
            .Concat((pod.Spec?.Volumes ?? []).Where(v => v.Image is not null).Select(v => v.Image!.Reference));

    /// <summary>Runtimes report images with a tag, pods may leave out <c>:latest</c>.</summary>
    private static string NormalizedName(string image) =>
        image.LastIndexOf(':') <= image.LastIndexOf('/') ? image + ":latest" : image;

    /// <param name="Images">For each image of the pod, its size by the nodes that have it; null when none has.</param>
    /// <param name="TotalNodes">How many nodes there are.</param>
    private sealed record State(Dictionary<NodeInfo, long>?[] Images, int TotalNodes) : ICycleStateData
    {
        // Never changed after PreScore.
        ICycleStateData ICycleStateData.Clone() => this;
    }
}
