using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.ClusterDns;

/// <summary>
/// Gives cluster DNS more replicas as the cluster grows: one for each 16 nodes and for each 256 processors, as Kubernetes' cluster-proportional-autoscaler is usually told to. It
/// never takes one away: a few replicas too many cost little, and how many there are at least is for people to say. With fewer nodes than replicas some wait for ever,
/// and would keep every rollout from beginning: it lets so many more be unavailable.
/// </summary>
internal sealed class ClusterDnsController : Controller
{
    private const int NodesPerReplica = 16;
    private const int ProcessorsPerReplica = 256;

    private static readonly NamespacedName s_deployment = new("kube-system", "coredns");

    private readonly ISharedInformer<Node> _nodes;
    private readonly ISharedInformer<Deployment> _deployments;

    public ClusterDnsController(ControllerContext context)
        : base("cluster-dns-autoscaler-controller", context, 1)
    {
        _nodes = context.Informers.For<Node>();
        _deployments = context.Informers.For<Deployment>();

        // A node's heart-beats change nothing.
        _nodes.AddEventHandler(new ResourceEventHandler<Node>(Look, OnDelete: Look));
        _deployments.AddEventHandler(new ResourceEventHandler<Deployment>(Look));

        void Look(IKubernetesObject news) => EnqueueSweep(s_deployment, _nodes.Indexer);
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_deployments.Indexer.Get(key.Namespace, key.Name) is not { Spec: { Replicas: { } replicas } spec } deployment)
        {
            return ReconcileResult.Done;
        }

        var nodes = _nodes.Indexer.List();
        var wanted = Replicas(nodes.Count, nodes.Sum(n => n.Status?.Capacity?.TryGetValue("cpu", out var processors) == true ? processors.LongValue : 0));
        var changed = deployment.Clone();
        changed.Spec!.Replicas = Math.Max(replicas, wanted);
        if (changed.Spec.Strategy?.RollingUpdate is { MaxSurge: { IsString: false, IntValue: 0 }, MaxUnavailable.IsString: false } rolling)
        {
            rolling.MaxUnavailable = 1 + Math.Max(changed.Spec.Replicas.Value - Math.Max(nodes.Count, 1), 0);
        }

        if (replicas < wanted || changed.Spec.Strategy?.RollingUpdate?.MaxUnavailable != spec.Strategy?.RollingUpdate?.MaxUnavailable)
        {
            await Client.UpdateAsync(changed, cancellationToken);
        }

        return ReconcileResult.Done;
    }

    /// <summary>How many replicas a cluster needs at least.</summary>
    internal static int Replicas(int nodes, long processors) =>
        (int)Math.Max((nodes + NodesPerReplica - 1) / NodesPerReplica, (processors + ProcessorsPerReplica - 1) / ProcessorsPerReplica);
}
