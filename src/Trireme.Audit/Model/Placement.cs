using System.Net;
using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Selectors;

namespace Trireme.Audit.Model;

/// <summary>Where pods could run: by selectors, taints, volumes, their own anti-affinity and host ports, hard spread constraints, requests and addresses. It knows no affinity to other pods.</summary>
internal sealed class Placement(ClusterModel cluster)
{
    private const string Pods = "pods";

    private readonly ILookup<string?, Pod> _running = cluster.All<Pod>().Where(p => p.IsActive() && !(p.Spec?.Priority < 0)).ToLookup(p => p.Spec?.NodeName);
    private readonly Dictionary<(Node, string), decimal> _free = [];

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
    public bool IsEverywhere(Workload workload) => Suited(workload) is [_, ..] nodes && nodes.TrueForAll(n => IsTaken(workload, workload.Serving[0], n, new Domain("", "", [])))
        && workload.Spec.Affinity?.PodAntiAffinity?.RequiredDuringSchedulingIgnoredDuringExecution?.Exists(t => t.MatchLabelKeys is not null) != true;

    /// <summary>The nodes that a pod's volumes can be reached from. Those that are made for the pod alone are made anew.</summary>
    public List<NodeTerms> TiesOf(Pod pod) =>
    [
        .. from volume in cluster.VolumesOf(pod)
           where volume.Spec?.NodeAffinity?.Required is not null && pod.Spec?.Volumes?.Exists(v => v.Ephemeral is not null && $"{pod.Name}-{v.Name}" == volume.Spec.ClaimRef?.Name) != true
           select new NodeTerms(volume.Spec!.NodeAffinity!.Required!),
    ];

    /// <summary>How many more pods of a workload a node has room for.</summary>
    public decimal RoomFor(Workload workload, Node node) => Needs(workload.Spec).Min(need => Math.Max(Math.Floor(Free(node, need.Resource) / need.Amount), 0));

    /// <summary>Finds places for the pods of a lost domain, the largest first.</summary>
    /// <returns>Those for which there is none, and why.</returns>
    public IEnumerable<(Workload Workload, Obstacle Obstacle)> Homeless(IEnumerable<(Workload Workload, Pod Pod)> pods, Domain lost)
    {
        var taken = new Dictionary<(Node, string), decimal>();
        var spread = new Dictionary<Workload, List<Skew>>();
        foreach (var (workload, pod) in pods.OrderByDescending(p => (p.Pod.Spec?.Priority ?? 0, PodResources.Requested(p.Pod, "memory"), PodResources.Requested(p.Pod, "cpu"))))
        {
            var needs = Needs(pod.Spec);
            var key = (Suited(workload), string.Join(' ', needs));
            var roomy = _withRoom.GetValueOrDefault(key) ?? (_withRoom[key] = Suited(workload).FindAll(n => needs.TrueForAll(need => Free(n, need.Resource) >= need.Amount)));
            var skews = spread.GetValueOrDefault(workload) ?? (spread[workload] = SkewsOf(workload).ConvertAll(s => s.Without(lost)));
            bool IsLeft(Node n) => !lost.Machines.Contains(n.Name) && !IsTaken(workload, pod, n, lost);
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
        var (key, selection, tolerations) = (Encoding.UTF8.GetString(ModelJson.ToUtf8(wishes)), new NodeSelection(wishes), new Tolerations(wishes.Tolerations));
        return _suitedByWishes.GetValueOrDefault(key) ?? (_suitedByWishes[key] =
        [
            .. cluster.Nodes.Where(n => n.IsUp && n.Spec?.Unschedulable != true && (wishes.NodeName is null or "" || wishes.NodeName == n.Name)
                && selection.Matches(n.Name, n.Metadata.Labels) && tolerations.FirstUntolerated([.. n.Spec?.Taints ?? []]) is null
                && wishes.TopologySpreadConstraints!.TrueForAll(c => n.Label(c.TopologyKey ?? "") is not null)),
        ]);
    }

    private bool IsTaken(Workload workload, Pod pod, Node node, Domain lost) =>
        HostPort.Of(pod).Any(port => _running[node.Name].SelectMany(HostPort.Of).Any(port.ConflictsWith))
        || (workload.Spec.Affinity?.PodAntiAffinity?.RequiredDuringSchedulingIgnoredDuringExecution ?? []).Exists(term =>
            node.Label(term.TopologyKey ?? "") is { } value && LabelRequirements.Of(term.LabelSelector).Matches(workload.Labels)
            && workload.Serving.Any(p => !lost.Machines.Contains(p.Spec?.NodeName ?? "") && cluster.Find<Node>(null, p.Spec?.NodeName)?.Label(term.TopologyKey!) == value));

    private static List<(string Resource, decimal Amount)> Needs(PodSpec? spec) =>
        [.. PodResources.RequestedNames(spec).Select(name => (name, Amount: PodResources.Requested(spec, name))).Where(need => need.Amount > 0), (Pods, 1)];

    private decimal Free(Node node, string resource)
    {
        if (!_free.TryGetValue((node, resource), out var free))
        {
            var all = PodResources.Amount(node.Status?.Allocatable, resource) ?? 0;
            var addresses = IPNetwork.TryParse(node.Spec?.PodCIDR, out var range) && range.PrefixLength is > 16 and <= 32 ? (1 << (32 - range.PrefixLength)) - 3 : all;
            free = _free[(node, resource)] = resource == Pods ? Math.Min(all, addresses) - _running[node.Name].Count() : all - _running[node.Name].Sum(p => PodResources.Requested(p, resource));
        }

        return free;
    }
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
