using System.Text.Json.Nodes;

namespace Trireme.Cluster.Members;

/// <summary>The config-keys in which Ceph remembers suspended OSDs. A record doubles the OSD's next suspension.</summary>
public static class SuspensionRecords
{
    public const string KeyPrefix = Suspension.KeyPrefix;

    /// <summary>The keys that are safe to remove, from the output of <c>ceph config-key dump</c>.</summary>
    /// <remarks>Without the record of a running suspension, its flag would count as the operator's and stay.</remarks>
    public static IReadOnlyList<string> EndedKeys(string dump) =>
        [
            .. from pair in JsonNode.Parse(dump)?.AsObject() ?? []
            where pair.Key.StartsWith(KeyPrefix, StringComparison.Ordinal)
            where Suspension.Parse($"{pair.Value}") is { HasEnded: true }
            select pair.Key,
        ];
}
