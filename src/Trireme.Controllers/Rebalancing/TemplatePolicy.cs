using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Controllers.Deployments;

namespace Trireme.Controllers.Rebalancing;

/// <summary>What a Deployment's spec says about moving its pods. Cached pods lack these fields.</summary>
internal static class TemplatePolicy
{
    private static readonly string[] s_scratchPaths = ["/tmp/", "/var/tmp/", "/run/", "/var/run/", "/var/cache/"];

    /// <summary>Whether an extra pod may start on a node of our choice.</summary>
    public static bool AllowsSurge(Deployment deployment, ObjectMeta podNamespace)
    {
        if (deployment.Spec is not { Paused: false, Template: { Spec: { } pod } template } spec)
        {
            return false;
        }

        var owner = new FailoverOwner("apps/v1", "Deployment", spec.Strategy?.Type);
        var isStateless = PodFailover.Classify(template.Metadata, pod, owner, podNamespace) == FailoverClass.Stateless;
        var isPlacedByOthers = !string.IsNullOrEmpty(pod.NodeName) || pod.SchedulingGates is { Count: > 0 };

        // Cluster DNS updates without a surge only because it may have a replica on every node.
        return isStateless && !isPlacedByOthers && (deployment.MaxSurge() > 0 || IsClusterDns(deployment));
    }

    public static bool IsClusterDns(Deployment deployment) =>
        deployment.Metadata is { Namespace: "kube-system", Name: "coredns" };

    /// <summary>Whether an emptyDir is mounted outside the directories for temporary files.</summary>
    public static bool HasLocalData(Deployment deployment)
    {
        var pod = deployment.Spec!.Template!.Spec!;
        return (pod.Containers ?? [])
            .Concat((pod.InitContainers ?? []).Where(container => container.IsSidecar()))
            .SelectMany(container => container.VolumeMounts ?? [])
            .Where(mount => mount.ReadOnly != true && !IsScratch(mount))
            .Any(mount => pod.Volumes?.Find(volume => volume.Name == mount.Name)?.EmptyDir is { Medium: not "Memory" });
    }

    /// <summary>The node labels over which the user spreads the pods.</summary>
    public static IEnumerable<string> TopologyKeys(Deployment deployment)
    {
        var pod = deployment.Spec!.Template!.Spec!;
        var preferred = pod.Affinity?.PodAntiAffinity?.PreferredDuringSchedulingIgnoredDuringExecution ?? [];
        return (pod.TopologySpreadConstraints ?? [])
            .Select(constraint => constraint.TopologyKey)
            .Concat(preferred.Select(term => term.PodAffinityTerm?.TopologyKey))
            .OfType<string>();
    }

    private static bool IsScratch(VolumeMount mount) =>
        s_scratchPaths.Any(path => $"{mount.MountPath}/".StartsWith(path, StringComparison.Ordinal));
}
