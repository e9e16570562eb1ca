using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Informers;
using Trireme.Controllers.NodeLifecycle;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.EndpointSlices;

/// <summary>Finds the pods that a Service avoids because their node is unhealthy.</summary>
internal sealed class UnhealthyEndpoints
{
    private readonly IIndexer<Node> _nodes;
    private readonly Func<IReadOnlyCollection<Node>> _avoided;

    /// <param name="informers">The shared informers.</param>
    /// <param name="onChange">Called for each pod of a node whose taint has changed.</param>
    public UnhealthyEndpoints(InformerFactory informers, Action<Pod> onChange)
    {
        var (nodes, pods) = (informers.For<Node>(), informers.For<Pod>());
        _nodes = nodes.Indexer;
        _avoided = Indices.Subset(_nodes, "avoided", static node => ResponseTo(node) is not null);
        NodeLifecycleController.AddNodeIndex(pods);
        nodes.AddEventHandler(
            new ResourceEventHandler<Node>(node => OnNode(null, node), OnNode, node => OnNode(null, node))
        );

        void OnNode(Node? old, Node node)
        {
            if (ResponseTo(old) != ResponseTo(node))
            {
                pods.Indexer.ByIndex(NodeLifecycleController.ByNode, node.Metadata.Name!).ToList().ForEach(onChange);
            }
        }
    }

    /// <summary>Those of a Service's pods whose traffic can go to ready pods on healthy nodes.</summary>
    public HashSet<Pod> Among(Service service, IReadOnlyCollection<Pod> pods)
    {
        // Under the Local policy, a node's clients have no other endpoints.
        if (
            _avoided().Count == 0
            || service.Spec is not { PublishNotReadyAddresses: false, InternalTrafficPolicy: not "Local" }
        )
        {
            return [];
        }

        var healthy = pods.Where(pod => pod.IsActive() && pod.IsReady() && !IsAffected(pod)).ToList();
        return healthy.Count == 0 ? [] : [.. pods.Where(pod => IsAffected(pod) && !HasOwnName(pod) && IsCovered(pod))];

        // No other pod answers for its DNS name.
        bool HasOwnName(Pod pod) =>
            ServicePods.IsHeadless(service)
            && pod.Spec is { Hostname.Length: > 0 } spec
            && spec.Subdomain == service.Metadata.Name;

        bool IsCovered(Pod pod) =>
            (service.Spec.Ports ?? []).TrueForAll(port =>
                !Serves(pod, port) || healthy.Exists(other => Serves(other, port))
            );
    }

    private static bool Serves(Pod pod, ServicePort port) => ServicePods.TargetPort(pod, port) is not null;

    private static ProblemResponse? ResponseTo(Node? node) =>
        node is not null
        && NodeProblems.TaintOf(node) is { } taint
        && ProblemResponse.For(taint.Value) is { AvoidsTraffic: true } response
            ? response
            : null;

    private bool IsAffected(Pod pod) => ResponseTo(_nodes.Get(null, pod.Spec?.NodeName ?? ""))?.Affects(pod) == true;
}
