using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Volumes;

namespace Trireme.Cluster.Members;

/// <summary>A node as the leader sees it.</summary>
internal sealed record StorageNode(string Name, string? Zone, bool IsReady, NodeReport? Report)
{
    public bool IsServer { get; init; }

    /// <summary>Whether it is no node, and can only run a monitor.</summary>
    public bool IsWitness { get; init; }

    /// <inheritdoc cref="WitnessRecord.Arbitrates"/>
    public bool Arbitrates { get; init; }

    /// <summary>The side that its Node is annotated with.</summary>
    public string? Side { get; init; }

    public bool IsCordoned { get; init; }

    /// <summary>The nodes that it cannot reach directly.</summary>
    public string[] Unreachable { get; init; } = [];

    /// <summary>The report, if the node is alive to keep it current.</summary>
    public NodeReport? LiveReport => IsReady ? Report : null;

    public bool CanRunDaemons => LiveReport is { MissingPackages: [] };

    public static StorageNode Of(Node node) =>
        new(
            node.Metadata.Name!,
            node.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.Zone),
            node.IsReady(),
            StorageRecords.ReportOf(node)
        )
        {
            Unreachable = node.Metadata.Annotations?.GetValueOrDefault(FailoverAnnotations.UnreachablePeers)?.Split(',')
                ?? [],
            Side = node.Metadata.Annotations?.GetValueOrDefault(ReplicatedStorage.SideAnnotation),
            IsCordoned = node.Spec?.Unschedulable == true,
            IsServer = node.Metadata.Labels?.ContainsKey(WellKnownLabels.ControlPlane) == true,
        };

    /// <summary>A witness is trusted like a server, and shares its zone with nobody: no label has a slash.</summary>
    public static StorageNode OfWitness(string name, bool isReady, NodeReport report) =>
        new(name, "/witness", isReady, report) { IsServer = true, IsWitness = true };

    /// <summary>The node of this name, or a placeholder for one that the API does not have.</summary>
    public static StorageNode Named(IEnumerable<StorageNode> nodes, string name) =>
        nodes.FirstOrDefault(n => n.Name == name) ?? new(name, null, false, null);

    /// <summary>Names a node that a drain may have cleared to stop; null if there is none.</summary>
    public static string? CordonAmong(IEnumerable<StorageNode> nodes) =>
        nodes.FirstOrDefault(n => n.IsCordoned) is { } node
            ? $"{node.Name} is cordoned, and may be about to reboot"
            : null;

    /// <summary>Whether the removal means this whole machine, rather than an earlier one of the same name.</summary>
    public bool IsTargetOf(StorageRemoval removal)
    {
        var isUnidentified = Report is null || (removal.MachineId.Length == 0 && !IsReady);
        return removal is { Disk: null, IsOfPredecessor: false }
            && removal.Node == Name
            && (isUnidentified ? !removal.IsDone : Report?.MachineId == removal.MachineId);
    }
}
