using Trireme.Api;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Audit.Model;

/// <summary>Machines that one fault takes together.</summary>
/// <param name="Kind"><c>machine</c>, <c>host</c>, <c>disk</c>, <c>zone</c>, or what a label calls it.</param>
/// <param name="Name">Which one.</param>
/// <param name="Machines">Their names.</param>
internal sealed record Domain(string Kind, string Name, HashSet<string> Machines)
{
    public bool IsMachine => Kind == "machine";

    /// <summary>The smallest first.</summary>
    public static IEnumerable<Domain> All(ClusterModel cluster) =>
    [
        .. cluster.Nodes.Select(n => n.Name).Union(cluster.ControlPlane.Members.Select(m => m.Machine)).Select(name => new Domain("machine", name, [name])),

        // Nodes that are containers have their host's boot.
        .. Shared(cluster.Nodes.Select(n => (n, n.Status?.NodeInfo?.BootID))).Select(names => new Domain("host", $"of {names.Listed()}", names)),
        .. Shared(cluster.Machines.Select(m => (m.Node, m.Facts.Member?.Disk))).Select(names => new Domain("disk", $"of {names.Listed()}", names)),
        .. from node in cluster.Nodes
           from label in node.Metadata.Labels ?? []
           let kind = label.Key.Split('/')[^1]
           where label.Key == WellKnownLabels.Zone || kind is "rack" or "chassis" or "hypervisor" or "host" or "pdu" or "power-feed" or "room" or "switch" or "datacenter"
           group node.Name by (kind, label.Value) into names
           orderby names.Count()
           select new Domain(names.Key.kind, names.Key.Value, [.. names]),
    ];

    public override string ToString() => Name.StartsWith("of ", StringComparison.Ordinal) ? $"the {Kind} {Name}" : $"{Kind} {Name}";

    private static IEnumerable<HashSet<string>> Shared(IEnumerable<(Node Node, string? Mark)> nodes) =>
        nodes.Where(n => n.Mark is { Length: > 0 }).GroupBy(n => n.Mark, n => n.Node.Name).Where(g => g.Count() > 1).Select(g => g.ToHashSet());
}
