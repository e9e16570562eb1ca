using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Cluster.Backups;

/// <summary>Chooses the nodes for restored local volumes.</summary>
/// <remarks>
/// Each former node gets one successor, and a different one while there are enough. So a pod's volumes stay together,
/// and replicas that must run apart can do so.
/// </remarks>
public static class NodeMap
{
    /// <exception cref="BackupException">No node takes pods.</exception>
    public static async Task<Dictionary<string, string>> ChooseAsync(
        IApiClient client,
        IEnumerable<string> former,
        CancellationToken cancellationToken
    ) => Choose([.. former.Distinct()], (await client.ListAsync<Node>(null, null, cancellationToken)).Items);

    internal static Dictionary<string, string> Choose(List<string> former, IReadOnlyList<Node> nodes)
    {
        var ready = nodes.Where(IsReady).ToList();
        var map = former.Intersect(ready.Select(node => node.Metadata.Name!)).ToDictionary(name => name);
        var successors = ready
            .Where(TakesPods)
            .Select(node => node.Metadata.Name!)
            .OrderBy(map.ContainsKey)
            .ThenBy(name => ready.Exists(node => node.Metadata.Name == name && node.Spec?.Taints is [_, ..]))
            .ThenBy(name => name, StringComparer.Ordinal)
            .ToList();
        foreach (var (index, name) in former.Except(map.Keys).ToList().Index())
        {
            map[name] =
                successors.Count > 0
                    ? successors[index % successors.Count]
                    : throw new BackupException($"No node is Ready and schedulable, to take the place of {name}");
        }

        return map;
    }

    internal static bool IsReady(Node node) =>
        node.Status?.Conditions?.Exists(condition => condition is { Type: "Ready", Status: "True" }) == true;

    // Taints for conditions pass, and a local volume stays where it is put.
    private static bool TakesPods(Node node) =>
        node.Spec?.Unschedulable != true
        && (node.Spec?.Taints ?? []).TrueForAll(taint =>
            taint.Effect == TaintEffect.PreferNoSchedule
            || taint.Key == Api.NodeProblems.Taint
            || taint.Key!.StartsWith("node.kubernetes.io/", StringComparison.Ordinal)
        );
}
