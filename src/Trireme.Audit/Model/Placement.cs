using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Selectors;

namespace Trireme.Audit.Model;

/// <summary>Applies <see cref="PodFit"/> to all workloads and failure domains, with caches, and adds hard spread constraints.</summary>
internal sealed class Placement(ClusterModel cluster)
{
    private readonly ILookup<string?, Pod> _running = cluster.All<Pod>().Where(p => p.IsActive() && !(p.Spec?.Priority < 0)).ToLookup(p => p.Spec?.NodeName);
    private readonly Dictionary<Node, NodeRoom> _rooms = [];

    // Most workloads ask the same of a node, and each is asked about once for every machine that it runs on.
    private readonly Dictionary<string, List<Node>> _suitedByWishes = [];
    private readonly Dictionary<Workload, List<Node>> _suited = [];
    private readonly Dictionary<(List<Node>, string), List<Node>> _withRoom = [];
    private readonly Dictionary<Workload, List<Skew>> _skews = [];

    /// <summary>The nodes that would take a workload's pod if they had room.</summary>
    /// <param name="workload">Whose.</param>
    /// <param name="replaced">The pod whose volumes it takes over; null for none.</param>
    public IEnumerable<Node> Eligible(Workload workload, Pod? replaced) => Reaching(Suited(workload), replaced);

    /// <summary>Whether its anti-affinity or its host ports leave no node for one more of its pods.</summary>
    public bool IsEverywhere(Workload workload) => Suited(workload) is [_, ..] nodes && nodes.Select(RoomOf).All(FitOf(workload, workload.Serving[0], new Domain("", "", [])).ConflictsIn)
        && workload.Spec.Affinity?.PodAntiAffinity?.RequiredDuringSchedulingIgnoredDuringExecution?.Exists(t => t.MatchLabelKeys is not null) != true;

    /// <summary>The nodes that a pod's volumes can be reached from. Those that are made for the pod alone are made anew.</summary>
    public List<NodeTerms> TiesOf(Pod pod) =>
    [
        .. from volume in cluster.VolumesOf(pod)
           where volume.Spec?.NodeAffinity?.Required is not null && pod.Spec?.Volumes?.Exists(v => v.Ephemeral is not null && $"{pod.Name}-{v.Name}" == volume.Spec.ClaimRef?.Name) != true
           select new NodeTerms(volume.Spec!.NodeAffinity!.Required!),
    ];

    /// <summary>How many more pods of a workload a node has room for.</summary>
    public decimal RoomFor(Workload workload, Node node) => new PodFit(new Pod { Spec = workload.Spec }).Needs.Min(need => Math.Max(Math.Floor(Free(node, need.Resource) / need.Amount), 0));

    /// <summary>Finds places for the pods of a lost domain, the largest first.</summary>
    /// <returns>Those for which there is none, and why.</returns>
    public IEnumerable<(Workload Workload, Obstacle Obstacle)> Homeless(IEnumerable<(Workload Workload, Pod Pod)> pods, Domain lost)
    {
        var taken = new Dictionary<(Node, string), decimal>();
        var spread = new Dictionary<Workload, List<Skew>>();
        foreach (var (workload, pod) in pods.OrderByDescending(p => (p.Pod.Spec?.Priority ?? 0, PodResources.Requested(p.Pod, "memory"), PodResources.Requested(p.Pod, "cpu"))))
        {
            var fit = FitOf(workload, pod, lost);
            var needs = fit.Needs.ToList();
            var key = (Suited(workload), string.Join(' ', needs));
            var roomy = _withRoom.GetValueOrDefault(key) ?? (_withRoom[key] = Suited(workload).FindAll(n => fit.HasRoomIn(RoomOf(n))));
            var skews = spread.GetValueOrDefault(workload) ?? (spread[workload] = SkewsOf(workload).ConvertAll(s => s.Without(lost)));
            bool IsLeft(Node n) => !lost.Machines.Contains(n.Name) && !fit.ConflictsIn(RoomOf(n));
            bool IsOpen(Node n) => skews.TrueForAll(s => s.Allows(n)) && IsLeft(n);
            if (Reaching(roomy, pod).FirstOrDefault(n => needs.TrueForAll(need => Free(n, need.Resource) - taken.GetValueOrDefault((n, need.Resource)) >= need.Amount) && IsOpen(n)) is { } node)
            {
                needs.ForEach(need => taken[(node, need.Resource)] = taken.GetValueOrDefault((node, need.Resource)) + need.Amount);
                skews.ForEach(s => s.Add(node));
            }
            else
            {
                yield return (workload, Eligible(workload, pod).Any(IsOpen) ? Obstacle.Room : Eligible(workload, pod).Any(IsLeft) ? Obstacle.Spread : Obstacle.Suitability);
            }
        }
    }

    /// <summary>Whether a replacement would find a place if the pod's node were lost.</summary>
    public bool FitsElsewhere(Workload workload, Pod pod) => !Homeless([(workload, pod)], new Domain("", "", [pod.Spec?.NodeName ?? ""])).Any();

    private List<Skew> SkewsOf(Workload workload) => _skews.GetValueOrDefault(workload) ?? (_skews[workload] = [.. workload.HardSpreads.Select(c => new Skew(cluster, workload, c))]);

    private IEnumerable<Node> Reaching(List<Node> nodes, Pod? pod) =>
        pod is not null && TiesOf(pod) is [_, ..] ties ? nodes.Where(n => ties.TrueForAll(t => t.Match(n.Name, n.Metadata.Labels))) : nodes;

    private List<Node> Suited(Workload workload) => _suited.GetValueOrDefault(workload) ?? (_suited[workload] = Suited(new PodSpec
    {
        NodeName = workload.Spec.NodeName,
        NodeSelector = workload.Spec.NodeSelector,
        Tolerations = workload.Spec.Tolerations,
        Affinity = new() { NodeAffinity = workload.Spec.Affinity?.NodeAffinity },
        TopologySpreadConstraints = [.. workload.HardSpreads.Select(c => new TopologySpreadConstraint { TopologyKey = c.TopologyKey })],
    }));

    private List<Node> Suited(PodSpec wishes)
    {
        var (key, fit) = (Encoding.UTF8.GetString(ModelJson.ToUtf8(wishes)), new PodFit(new Pod { Spec = wishes }));
        return _suitedByWishes.GetValueOrDefault(key) ?? (_suitedByWishes[key] =
        [
            .. cluster.Nodes.Where(n => fit.Suits(n) && (wishes.NodeName is null or "" || wishes.NodeName == n.Name)
                && wishes.TopologySpreadConstraints!.TrueForAll(c => n.Label(c.TopologyKey ?? "") is not null)),
        ]);
    }

    private PodFit FitOf(Workload workload, Pod pod, Domain lost) => new(
        pod,
        neighbors: from term in PodAffinities.Repelling(pod)
                   from other in cluster.PodsMatching(workload.Namespace, LabelRequirements.Of(term.LabelSelector))
                   let node = cluster.Find<Node>(null, other.Spec?.NodeName)
                   where other.IsActive() && node is { IsUp: true } && !lost.Machines.Contains(node.Name)
                   select (other, node));

    private NodeRoom RoomOf(Node node) => _rooms.GetValueOrDefault(node) ?? (_rooms[node] = new NodeRoom(node, () => _running[node.Name]));

    private decimal Free(Node node, string resource) => RoomOf(node).Free(resource);
}

/// <summary>Why a pod would find no node.</summary>
internal enum Obstacle
{
    /// <summary>None suits it, or reaches its volume.</summary>
    Suitability,

    /// <summary>Its spread constraints forbid those that do.</summary>
    Spread,

    /// <summary>Those that it may go to are full.</summary>
    Room,
}
