using Trireme.Api;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>What one type of problem calls for, besides a taint. Types without a row are only reported.</summary>
/// <param name="Type">The problem's type, which is also the value of the taint.</param>
/// <param name="AvoidsTraffic">Whether Services prefer the pods of other nodes.</param>
/// <param name="RepairTime">How long the node gets to repair itself before pods move; null if they stay.</param>
internal sealed record ProblemResponse(string Type, bool AvoidsTraffic, TimeSpan? RepairTime)
{
    /// <summary>The type for a node that is not ready and names no problem, as with an older kubelet.</summary>
    public const string NotReady = "NotReady";

    // The first row that applies decides. A volume has none, because one tenant's file server can make it fail.
    private static readonly ProblemResponse[] s_all =
    [
        new(NodeProblems.Disk, AvoidsTraffic: true, TimeSpan.FromSeconds(10)),
        new(NodeProblems.Network, AvoidsTraffic: true, TimeSpan.FromSeconds(20)),
        new(NodeProblems.Runtime, AvoidsTraffic: false, TimeSpan.FromSeconds(20)),
        new(NodeProblems.Storage, AvoidsTraffic: false, TimeSpan.FromSeconds(20)),
        new(NotReady, AvoidsTraffic: true, TimeSpan.FromSeconds(60)),
        new(NodeProblems.Component, AvoidsTraffic: false, RepairTime: null),
        new(NodeProblems.Dns, AvoidsTraffic: false, RepairTime: null),
    ];

    public static ProblemResponse? For(string? type) => Array.Find(s_all, response => response.Type == type);

    /// <summary>The problem that decides the response to a node; null if none calls for one.</summary>
    public static NodeProblem? ProblemOf(Node node)
    {
        var problem = NodeProblems.Of(node).Where(NeedsResponse).MinBy(found => Array.IndexOf(s_all, For(found.Type)));
        var ready = node.Status?.Conditions?.Find(condition => condition.Type == NodeConditionType.Ready);
        return ready?.Status switch
        {
            // A silent node's conditions are stale, but a failed disk can be what stopped its kubelet.
            "Unknown" => problem?.Type == NodeProblems.Disk ? problem : null,
            "False" when !ExplainsNotReady(node) && problem?.Type != NodeProblems.Network => new NodeProblem(
                NotReady,
                ready.Reason ?? "",
                ready.Message ?? ""
            ),
            _ => problem,
        };
    }

    /// <summary>Whether a running kubelet says which problem makes its node not ready.</summary>
    public static bool ExplainsNotReady(Node node) =>
        node.Readiness() == "False" && NodeProblems.Of(node).Any(CanCauseNotReady);

    /// <summary>Whether the kubelet can stop pods and unmount their volumes. A hung disk leaves it Ready.</summary>
    public static bool CanStopPods(Node node) => node.IsReady() && ProblemOf(node)?.Type != NodeProblems.Disk;

    /// <summary>Whether this type of problem can affect the pod at all.</summary>
    public bool Affects(Pod pod) => Type != NodeProblems.Network || pod.Spec?.HostNetwork != true;

    // A runtime that is silent under load is reported as slow. Its pods still serve, and must not move.
    private static bool CanCauseNotReady(NodeProblem problem) =>
        problem is { Type: NodeProblems.Runtime, Reason: NodeProblems.Slow }
        || (problem is { Type: NodeProblems.Disk or NodeProblems.Runtime } && NeedsResponse(problem));

    private static bool NeedsResponse(NodeProblem problem) =>
        problem switch
        {
            { Reason: NodeProblems.Slow or NodeProblems.DependencyFailing } => false,
            { Type: NodeProblems.Storage } => problem.Reason is NodeProblems.LinkBroken or NodeProblems.ClientsFailing,
            _ => For(problem.Type) is not null,
        };
}
