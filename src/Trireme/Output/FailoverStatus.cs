using System.Text.Json.Serialization;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;

namespace Trireme.Output;

/// <summary>What <c>trireme failover status</c> prints.</summary>
internal sealed record FailoverStatus(
    bool FastFailover,
    bool Rebalancing,
    bool ConnectionDraining,
    bool SurgeDrains,
    bool VolumeFailover,
    bool IngressEjection,
    bool IngressRetries,
    bool NodeTaints,
    bool EndpointAvoidance,
    bool ConnectionResets,
    bool VolumeRemounts,
    bool PeerImages,
    IReadOnlyList<FailoverNode> Nodes
)
{
    public static FailoverStatus Of(IEnumerable<Namespace> namespaces, IEnumerable<Node> nodes, IEnumerable<Pod> pods)
    {
        var byName = namespaces.ToDictionary(item => item.Metadata.Name!, item => item.Metadata);
        var settings = byName.GetValueOrDefault(FailoverSwitches.NamespaceName);
        var sorted = nodes.OrderBy(node => node.Metadata.Name, StringComparer.Ordinal).ToList();

        // A silent node cannot withdraw its last report.
        var reporters = sorted
            .Where(node => node.Readiness() != "Unknown")
            .SelectMany(node => PeerReports.Of(node.Metadata), (node, target) => (node.Metadata.Name, Target: target))
            .ToLookup(report => report.Target, report => report.Name!);
        var fenced = pods.Where(pod => !pod.IsTerminal() && !BelongsToItsNode(pod))
            .Where(pod => PodFailover.IsFenced(pod.Metadata, byName.GetValueOrDefault(pod.Metadata.Namespace!)))
            .ToLookup(pod => pod.Spec?.NodeName ?? "", pod => $"{pod.Metadata.Namespace}/{pod.Metadata.Name}");
        return new FailoverStatus(
            FailoverSwitch.FastFailover.IsOn(settings),
            FailoverSwitch.Rebalancing.IsOn(settings),
            FailoverSwitch.ConnectionDraining.IsOn(settings),
            FailoverSwitch.SurgeDrains.IsOn(settings),
            FailoverSwitch.VolumeFailover.IsOn(settings),
            FailoverSwitch.IngressEjection.IsOn(settings),
            FailoverSwitch.IngressRetries.IsOn(settings),
            FailoverSwitch.NodeTaints.IsOn(settings),
            FailoverSwitch.EndpointAvoidance.IsOn(settings),
            FailoverSwitch.ConnectionResets.IsOn(settings),
            FailoverSwitch.VolumeRemounts.IsOn(settings),
            FailoverSwitch.PeerImages.IsOn(settings),
            sorted.ConvertAll(Describe)
        );

        FailoverNode Describe(Node node)
        {
            var name = node.Metadata.Name!;
            return new(name, node.IsReady(), [.. reporters[name]], [.. fenced[name].Order(StringComparer.Ordinal)]);
        }
    }

    // The kubelet fences neither DaemonSet nor static pods.
    private static bool BelongsToItsNode(Pod pod) =>
        pod.Metadata.OwnerReferences?.Exists(owner => owner is { Controller: true, Kind: "DaemonSet" or "Node" })
        == true;
}

internal sealed record FailoverNode(
    string Name,
    bool Ready,
    IReadOnlyList<string> UnreachableFrom,
    IReadOnlyList<string> FencedPods
);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(FailoverStatus))]
internal sealed partial class FailoverStatusJson : JsonSerializerContext;
