using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.ApiServer.Registry;

/// <summary>Drops projected volume sources whose gate is off, except from objects that already use them.</summary>
internal static class GatedProjections
{
    private static readonly (FeatureGates Gate, string Field)[] s_gated =
    [
        (FeatureGates.TrustBundleProjection, "clusterTrustBundle"),
        (FeatureGates.PodCertificates, "podCertificate"),
    ];

    public static void Drop(ApiDocument obj, ApiDocument? old, ResourceDefinition resource, FeatureGates gates)
    {
        foreach (var source in Sources(obj, resource))
        {
            foreach (var (gate, field) in s_gated)
            {
                if (source.ContainsKey(field) && !gates.HasFlag(gate) && !Uses(old, resource, field))
                {
                    source.Remove(field);
                }
            }
        }
    }

    private static bool Uses(ApiDocument? obj, ResourceDefinition resource, string field) =>
        obj is not null && Sources(obj, resource).Any(source => source.ContainsKey(field));

    private static IEnumerable<ApiObject> Sources(ApiDocument obj, ResourceDefinition resource)
    {
        var podSpec = resource switch
        {
            { IsCustom: true } => null,
            { Kind: "Pod" } => obj.Spec,
            { Kind: "PodTemplate" } => obj.Root.Find("template", "spec"),
            { Kind: "CronJob" } => obj.Spec?.Find("jobTemplate", "spec", "template", "spec"),
            _ => obj.Spec?.Find("template", "spec"),
        };
        var volumes = podSpec?["volumes"]?.AsArray()?.Objects;
        return volumes?.SelectMany(volume => volume.GetObject("projected")?.GetArray("sources")?.Objects ?? []) ?? [];
    }
}
