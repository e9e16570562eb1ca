using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>Tells the replacement of a pod, which may repeat its digest, from a rollout, which asks for a new one.</summary>
internal static class PodRevision
{
    /// <summary>The pod accepts a digest that any other revision ran.</summary>
    public const string Any = "";

    // The API server shortens a longer generateName.
    private const int MaxNamePrefix = 58;

    /// <summary>Identifies the pod's workload and template if it always pulls this tag; otherwise <see cref="Any"/>.</summary>
    public static string Of(Pod pod, string image)
    {
        var owner = pod.Metadata.OwnerReferences?.Find(reference => reference.Controller == true);
        if (owner is null || !AlwaysPullsTag(pod, image))
        {
            return Any;
        }

        // A Deployment has one ReplicaSet for each template. StatefulSets and DaemonSets label their pods.
        var hash = pod.Metadata.Labels?.GetValueOrDefault(Api.WellKnownLabels.ControllerRevisionHash);
        return owner.Kind == "ReplicaSet" || hash is not null ? $"{owner.Uid}/{hash}" : Any;
    }

    /// <summary>The records of an image that cannot give the pod the digest of another revision.</summary>
    public static List<ImageRecord> Filter(IEnumerable<ImageRecord> records, Pod pod, string image)
    {
        var revision = Of(pod, image);
        var all = records.Where(record => record.Image == image).ToList();
        return revision == Any
            ? all
            : all.FindAll(record => record.Revision == revision || IsSiblingOnOlderNode(record));

        // Earlier versions record no revision, and their nodes can be lost during an upgrade.
        bool IsSiblingOnOlderNode(ImageRecord record) =>
            record.Revision is null
            && !all.Exists(other => other.Node == record.Node && other.Revision is not null)
            && IsNamedLike(record.Pod, pod);
    }

    private static bool IsNamedLike(PodIdentity other, Pod pod) =>
        pod.Metadata.GenerateName is { Length: > 0 } prefix
            ? other.Name.StartsWith(prefix[..Math.Min(prefix.Length, MaxNamePrefix)], StringComparison.Ordinal)
            : other.Name == pod.Name();

    private static bool AlwaysPullsTag(Pod pod, string image)
    {
        return pod.EveryContainer().Any(container => Matches(container.Image, container.ImagePullPolicy))
            || (pod.Spec?.Volumes ?? []).Exists(volume => Matches(volume.Image?.Reference, volume.Image?.PullPolicy));

        bool Matches(string? name, string? policy) =>
            policy == PullPolicy.Always
            && ImageReference.TryParse(name ?? "", out var reference)
            && reference.Digest.Length == 0
            && reference.ToString() == image;
    }
}
