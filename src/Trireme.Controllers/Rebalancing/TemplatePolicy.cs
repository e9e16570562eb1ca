using Trireme.Api.Models.Apps.V1;

namespace Trireme.Controllers.Rebalancing;

/// <summary>What a Deployment's spec says about moving its pods. Cached pods lack these fields.</summary>
internal static class TemplatePolicy
{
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
}
