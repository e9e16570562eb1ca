using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Selectors;

namespace Trireme.Audit.Model;

/// <summary>Where pods could run: by selectors, taints, volumes, their own anti-affinity and host ports, requests and addresses. It preempts nobody, and knows no spread constraints.</summary>
internal sealed class Placement(ClusterModel cluster)
{
    private const string Pods = "pods";

    private readonly ILookup<string?, Pod> _running = cluster.All<Pod>().Where(p => p.IsActive()).ToLookup(p => p.Spec?.NodeName);
    private readonly Dictionary<(Node, string), decimal> _free = [];

    /// <summary>The nodes that would take a workload's pod if they had room.</summary>
    /// <param name="workload">Whose.</param>
    /// <param name="replaced">The pod whose volumes it takes over; null for none.</param>
    public IEnumerable<Node> Eligible(Workload workload, Pod? replaced)
    {
        var (selection, tolerations) = (new NodeSelection(workload.Spec), new Tolerations(workload.Spec.Tolerations));
        var ties = replaced is null ? [] : TiesOf(replaced);
        return cluster.Nodes.Where(n => n.IsUp && n.Spec?.Unschedulable != true && (workload.Spec.NodeName is null or "" || workload.Spec.NodeName == n.Name)
            && selection.Matches(n.Name, n.Metadata.Labels) && tolerations.FirstUntolerated([.. n.Spec?.Taints ?? []]) is null && ties.TrueForAll(t => t.Match(n.Name, n.Metadata.Labels)));
    }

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
    /// <returns>Those for which there is none, and whether it is room that lacks.</returns>
    public IEnumerable<(Workload Workload, bool LacksRoom)> Homeless(IEnumerable<(Workload Workload, Pod Pod)> pods, Domain lost)
    {
        var taken = new Dictionary<(Node, string), decimal>();
        foreach (var (workload, pod) in pods.OrderByDescending(p => (p.Pod.Spec?.Priority ?? 0, PodResources.Requested(p.Pod, "memory"), PodResources.Requested(p.Pod, "cpu"))))
        {
            var needs = Needs(pod.Spec);
            var places = Eligible(workload, pod).Where(n => !lost.Machines.Contains(n.Name) && !IsTaken(workload, pod, n, lost));
            if (places.FirstOrDefault(n => needs.TrueForAll(need => Free(n, need.Resource) - taken.GetValueOrDefault((n, need.Resource)) >= need.Amount)) is { } node)
            {
                needs.ForEach(need => taken[(node, need.Resource)] = taken.GetValueOrDefault((node, need.Resource)) + need.Amount);
            }
            else
            {
                yield return (workload, places.Any());
            }
        }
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
