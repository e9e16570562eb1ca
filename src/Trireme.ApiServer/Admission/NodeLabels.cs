using Trireme.Api;
using Trireme.Api.Documents;

namespace Trireme.ApiServer.Admission;

/// <summary>Which labels a node may give itself: by the others people steer pods to machines that they trust.</summary>
internal static class NodeLabels
{
    private const string Restricted = "node-restriction.kubernetes.io";

    /// <summary>Labels of Kubernetes' own domains that say what the machine is.</summary>
    private static readonly HashSet<string> s_allowed = new(StringComparer.Ordinal)
    {
        WellKnownLabels.Hostname, WellKnownLabels.OperatingSystem, WellKnownLabels.Architecture, "beta.kubernetes.io/os", "beta.kubernetes.io/arch",
        WellKnownLabels.Zone, WellKnownLabels.Region, "failure-domain.beta.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/region",
        "node.kubernetes.io/instance-type", "beta.kubernetes.io/instance-type",
    };

    private static readonly string[] s_ownDomains = ["kubelet.kubernetes.io", "node.kubernetes.io"];
    private static readonly string[] s_kubernetesDomains = ["kubernetes.io", "k8s.io"];

    /// <summary>Labels that were added, removed or changed and may not be, in order.</summary>
    public static IReadOnlyList<string> FindForbidden(ApiObject? labels, ApiObject? before) =>
    [
        .. (labels ?? []).Concat(before ?? []).Select(l => l.Key).Distinct(StringComparer.Ordinal)
            .Where(key => !ApiNode.DeepEquals(labels?[key], before?[key]) && IsForbidden(key)).Order(StringComparer.Ordinal),
    ];

    private static bool IsForbidden(string label)
    {
        var domain = label.IndexOf('/', StringComparison.Ordinal) is > 0 and var slash ? label[..slash] : "";
        return IsWithin(domain, Restricted)
            || (s_kubernetesDomains.Any(d => IsWithin(domain, d)) && !s_allowed.Contains(label) && !s_ownDomains.Any(d => IsWithin(domain, d)));
    }

    private static bool IsWithin(string domain, string parent) => domain == parent || domain.EndsWith("." + parent, StringComparison.Ordinal);
}
