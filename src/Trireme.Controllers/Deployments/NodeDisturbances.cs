using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Deployments;

/// <summary>Notes when a node last failed, returned or was emptied. Standbys do so too. Thread-safe.</summary>
/// <remarks>Only changes count, so a node that stays dead or cordoned does not protect bad releases forever.</remarks>
internal sealed class NodeDisturbances
{
    private static readonly TimeSpan s_joinTime = TimeSpan.FromMinutes(1);

    private readonly TimeProvider _time;
    private readonly IIndexer<Node> _nodes;
    private volatile Disturbance? _latest;

    public NodeDisturbances(ControllerContext context)
    {
        var nodes = context.Informers.For<Node>();
        (_time, _nodes) = (context.TimeProvider, nodes.Indexer);
        nodes.AddEventHandler(
            new ResourceEventHandler<Node>(OnUpdate: OnNodeChanged, OnDelete: node => Note(node, "was removed"))
        );
        context.Informers.For<Pod>().AddEventHandler(new ResourceEventHandler<Pod>(OnDelete: OnPodDeleted));
    }

    public Disturbance? Latest => _latest;

    public bool IsOnFailedNode(Pod pod) => NodeOf(pod) is { } node && HasFailed(node);

    private static bool HasFailed(Node node) => !node.IsReady() || NodeProblems.TaintOf(node) is not null;

    private static bool IsCordoned(Node node) => node.Spec?.Unschedulable == true;

    private static string UnreachablePeers(Node node) =>
        node.Metadata.Annotations?.GetValueOrDefault(FailoverAnnotations.UnreachablePeers) ?? "";

    private void OnNodeChanged(Node old, Node node)
    {
        var hasJoined = !HasFailed(node) && _time.GetUtcNow() - node.Metadata.CreationTimestamp < s_joinTime;
        if (HasFailed(old) != HasFailed(node) && !hasJoined)
        {
            Note(node, HasFailed(node) ? "failed" : "recovered");
        }
        else if (IsCordoned(old) != IsCordoned(node))
        {
            Note(node, IsCordoned(node) ? "was cordoned" : "was uncordoned");
        }
        else if (UnreachablePeers(old) != UnreachablePeers(node))
        {
            Note(node, "lost or regained contact with a peer");
        }
    }

    private void OnPodDeleted(Pod pod)
    {
        if (NodeOf(pod) is { } node && (HasFailed(node) || IsCordoned(node)))
        {
            Note(node, "is being emptied");
        }
    }

    private Node? NodeOf(Pod pod) => _nodes.Get(null, pod.Spec?.NodeName ?? "");

    private void Note(Node node, string change) =>
        _latest = new(_time.GetUtcNow(), $"node {node.Metadata.Name} {change}");
}
