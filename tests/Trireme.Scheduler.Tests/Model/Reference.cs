using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Policy.V1;

namespace Trireme.Scheduler.Tests.Model;

/// <summary>Who refuses a node, and whether evictions could change that.</summary>
internal sealed record Refusal(string Plugin, bool Resolvable);

/// <summary>
/// The default profile of Kubernetes 1.36 as its formulas say it, volumes aside. It shares nothing with the scheduler but the API's types, keeps nothing from one
/// question to the next, and looks at every pod for every node.
/// </summary>
/// <param name="Nodes">All nodes.</param>
/// <param name="Pods">Those that are bound, also to nodes that are gone.</param>
/// <param name="Nominated">Those that wait for a node, with its name as their <c>nodeName</c>.</param>
/// <param name="Namespaces">Their labels, by name.</param>
/// <param name="Budgets">All disruption budgets.</param>
internal sealed partial record Reference(
    IReadOnlyList<Node> Nodes, IReadOnlyList<Pod> Pods, IReadOnlyList<Pod> Nominated, Dictionary<string, Dictionary<string, string>> Namespaces, IReadOnlyList<PodDisruptionBudget> Budgets)
{
    /// <summary>The pods before any was added or taken away by way of trial.</summary>
    private readonly IReadOnlyList<Pod> _untried = Pods;

    /// <summary>Null when the pod fits: beside the pods that wait for the node and are as important, and without them.</summary>
    public Refusal? Filter(Pod pod, Node node) =>
        (this with { Pods = [.. Pods, .. Nominated.Where(p => IsOn(p, node) && p.Spec!.Priority >= pod.Spec!.Priority)] }).FilterAsItIs(pod, node) ?? FilterAsItIs(pod, node);

    /// <summary>For a pod that fits nowhere: the node that is cleared and who has to go; null when there is none.</summary>
    public (string Node, List<Pod> Victims)? Preempt(Pod pod) => Nodes
        .Where(node => Filter(pod, node) is { Resolvable: true })
        .Select(node => VictimsOn(pod, node))
        .Where(c => c.Victims.Count > 0)
        .OrderBy(c => c.Violations)
        .ThenBy(c => c.Victims.Max(v => v.Spec!.Priority))
        .ThenBy(c => c.Victims.Sum(v => v.Spec!.Priority + (1L << 31)))
        .ThenBy(c => c.Victims.Count)
        .ThenByDescending(c => c.Victims.Where(v => v.Spec!.Priority == c.Victims.Max(w => w.Spec!.Priority)).Min(v => v.Status!.StartTime))
        .Select(c => ((string, List<Pod>)?)(c.Node, c.Victims))
        .FirstOrDefault();

    private (string Node, List<Pod> Victims, int Violations) VictimsOn(Pod pod, Node node)
    {
        var lesser = PodsOn(node).Where(p => p.Spec!.Priority < pod.Spec!.Priority).OrderByDescending(p => p.Spec!.Priority).ThenBy(p => p.Status!.StartTime).ToList();
        var guarded = Budgets
            .SelectMany(b => lesser.Where(p => p.Metadata.Namespace == b.Metadata.Namespace && Selects(b.Spec!.Selector, p.Metadata.Labels)).Skip(b.Status!.DisruptionsAllowed))
            .ToHashSet();
        var victims = FitsWithout(lesser) ? lesser : [];
        foreach (var spared in victims.OrderByDescending(guarded.Contains).ToList())
        {
            victims = FitsWithout(victims.Except([spared])) ? [.. victims.Except([spared])] : victims;
        }

        return (node.Metadata.Name!, victims, victims.Count(guarded.Contains));

        bool FitsWithout(IEnumerable<Pod> gone) => (this with { Pods = [.. Pods.Except(gone)] }).Filter(pod, node) is null;
    }

    private Refusal? FilterAsItIs(Pod pod, Node node) =>
        node.Spec!.Unschedulable == true && !Tolerates(pod, new Taint { Key = "node.kubernetes.io/unschedulable", Effect = "NoSchedule" }) ? new("NodeUnschedulable", false)
        : !ToleratesAll(pod, node) ? new("TaintToleration", false)
        : !Allows(pod, node) ? new("NodeAffinity", false)
        : PortsOf(pod).Any(a => PodsOn(node).SelectMany(PortsOf).Any(b => Collide(a, b))) ? new("NodePorts", true)
        : Fit(pod, node) ?? Skew(pod, node) ?? Neighbours(pod, node);

    private Refusal? Fit(Pod pod, Node node)
    {
        var lacking = RequestedNames(pod).Where(r => Request(pod, r) > 0 && Request(pod, r) + PodsOn(node).Sum(p => Request(p, r)) > Room(node, r)).ToList();
        return lacking.Count > 0 || PodsOn(node).Count() >= Room(node, "pods") ? new("NodeResourcesFit", lacking.All(r => Request(pod, r) <= Room(node, r))) : null;
    }

    private Refusal? Skew(Pod pod, Node node)
    {
        var constraints = Constraints(pod, "DoNotSchedule");
        foreach (var constraint in constraints)
        {
            if (Label(node, constraint.TopologyKey) is not { } domain)
            {
                return new("PodTopologySpread", false);
            }

            var domains = Nodes.Where(n => HasKeys(n, constraints) && Honors(constraint, pod, n))
                .GroupBy(n => Label(n, constraint.TopologyKey)!)
                .ToDictionary(g => g.Key, g => g.Sum(n => Peers(constraint, pod, n)));
            var emptiest = domains.Count < (constraint.MinDomains ?? 1) ? 0 : domains.Values.Min();
            if (domains.GetValueOrDefault(domain) + (Selects(constraint.LabelSelector, pod.Metadata.Labels) ? 1 : 0) - emptiest > constraint.MaxSkew)
            {
                return new("PodTopologySpread", true);
            }
        }

        return null;
    }

    private Refusal? Neighbours(Pod pod, Node node)
    {
        var wanted = pod.Spec!.Affinity?.PodAffinity?.RequiredDuringSchedulingIgnoredDuringExecution ?? [];
        var friends = Placed().Where(o => wanted.All(t => Means(t, pod, o.Pod))).ToList();
        var isFirst = wanted.All(t => Means(t, pod, pod)) && !friends.Any(o => wanted.Any(t => Label(o.Node, t.TopologyKey) is not null));
        if (wanted.Any(t => Label(node, t.TopologyKey) is null) || !(isFirst || wanted.All(t => friends.Any(o => AreNear(t, node, o.Node)))))
        {
            return new("InterPodAffinity", false);
        }

        // The plugin is left out, for nominated pods too, when the pod demands nothing and no bound pod shuns it anywhere.
        var asked = wanted.Count + Aversions(pod).Count > 0 || (this with { Pods = _untried }).Placed().Any(o => Shuns(o.Pod, pod, o.Node, o.Node));
        return asked && Placed().Any(o => Shuns(pod, o.Pod, node, o.Node) || Shuns(o.Pod, pod, node, o.Node)) ? new("InterPodAffinity", true) : null;

        static List<PodAffinityTerm> Aversions(Pod pod) => pod.Spec!.Affinity?.PodAntiAffinity?.RequiredDuringSchedulingIgnoredDuringExecution ?? [];

        bool Shuns(Pod one, Pod other, Node here, Node there) => Aversions(one).Any(t => Means(t, one, other) && AreNear(t, here, there));
    }

    private IEnumerable<Pod> PodsOn(Node node) => Pods.Where(p => IsOn(p, node));

    private IEnumerable<(Pod Pod, Node Node)> Placed() => Nodes.SelectMany(PodsOn, (node, pod) => (pod, node));

    private bool Means(PodAffinityTerm term, Pod owner, Pod other) =>
        (term is { Namespaces: null, NamespaceSelector: null }
            ? other.Metadata.Namespace == owner.Metadata.Namespace
            : (term.Namespaces ?? []).Contains(other.Metadata.Namespace!) || Selects(term.NamespaceSelector, Namespaces[other.Metadata.Namespace!]))
        && Selects(term.LabelSelector, other.Metadata.Labels)
        && SharedKeys(term.MatchLabelKeys, owner, other).All(same => same)
        && SharedKeys(term.MismatchLabelKeys, owner, other).All(same => !same);

    private int Peers(TopologySpreadConstraint constraint, Pod pod, Node node) => PodsOn(node).Count(p =>
        p.Metadata.Namespace == pod.Metadata.Namespace && p.Metadata.DeletionTimestamp is null
        && Selects(constraint.LabelSelector, p.Metadata.Labels) && SharedKeys(constraint.MatchLabelKeys, pod, p).All(same => same));

    /// <summary>For each of the keys that the owner has, whether the other has the same value.</summary>
    private static IEnumerable<bool> SharedKeys(List<string>? keys, Pod owner, Pod other) =>
        (owner.Metadata.Labels ?? []).Where(l => keys?.Contains(l.Key) == true).Select(l => other.Metadata.Labels?.GetValueOrDefault(l.Key) == l.Value);

    private static bool IsOn(Pod pod, Node node) => pod.Spec!.NodeName == node.Metadata.Name;

    private static string? Label(Node node, string? key) => node.Metadata.Labels?.GetValueOrDefault(key!);

    private static bool AreNear(PodAffinityTerm term, Node one, Node other) => Label(one, term.TopologyKey) is { } domain && domain == Label(other, term.TopologyKey);

    private static List<TopologySpreadConstraint> Constraints(Pod pod, string otherwise) => (pod.Spec!.TopologySpreadConstraints ?? []).FindAll(c => c.WhenUnsatisfiable == otherwise);

    private static bool HasKeys(Node node, List<TopologySpreadConstraint> constraints) => constraints.All(c => Label(node, c.TopologyKey) is not null);

    private static bool Honors(TopologySpreadConstraint constraint, Pod pod, Node node) =>
        (constraint.NodeAffinityPolicy == "Ignore" || Allows(pod, node)) && (constraint.NodeTaintsPolicy != "Honor" || ToleratesAll(pod, node));

    private static bool Selects(LabelSelector? selector, Dictionary<string, string>? labels) =>
        selector is not null && (selector.MatchLabels ?? []).All(l => labels?.GetValueOrDefault(l.Key) == l.Value)
        && (selector.MatchExpressions ?? []).All(e => Holds(e.Operator, e.Values, labels?.GetValueOrDefault(e.Key!)));

    private static bool Holds(string? comparison, List<string>? values, string? value) => comparison switch
    {
        "In" => values!.Contains(value!),
        "NotIn" => !values!.Contains(value!),
        "Exists" => value is not null,
        "DoesNotExist" => value is null,
        "Gt" => value is not null && int.Parse(value) > int.Parse(values![0]),
        _ => value is not null && int.Parse(value) < int.Parse(values![0]),
    };

    private static bool Meets(Node node, NodeSelectorTerm term) =>
        (term.MatchExpressions ?? []).All(e => Holds(e.Operator, e.Values, Label(node, e.Key))) && (term.MatchFields ?? []).All(e => Holds(e.Operator, e.Values, node.Metadata.Name));

    private static bool Allows(Pod pod, Node node) =>
        (pod.Spec!.NodeSelector ?? []).All(l => Label(node, l.Key) == l.Value)
        && pod.Spec.Affinity?.NodeAffinity?.RequiredDuringSchedulingIgnoredDuringExecution?.NodeSelectorTerms!.Any(t => Meets(node, t)) != false;

    private static bool Tolerates(Pod pod, Taint taint) => (pod.Spec!.Tolerations ?? []).Any(t =>
        (t.Effect is null || t.Effect == taint.Effect) && (t.Key is null || t.Key == taint.Key) && (t.Operator == "Exists" || t.Value == taint.Value));

    private static bool ToleratesAll(Pod pod, Node node) => (node.Spec!.Taints ?? []).All(t => t.Effect == "PreferNoSchedule" || Tolerates(pod, t));

    private static IEnumerable<ContainerPort> PortsOf(Pod pod) => pod.Spec!.Containers!.SelectMany(c => c.Ports ?? []);

    private static bool Collide(ContainerPort a, ContainerPort b) => a.HostPort == b.HostPort && a.Protocol == b.Protocol && (a.HostIP is null || b.HostIP is null || a.HostIP == b.HostIP);

    private static IEnumerable<Container> AllContainers(Pod pod) => pod.Spec!.Containers!.Concat(pod.Spec.InitContainers ?? []);

    private static IEnumerable<string> RequestedNames(Pod pod) => AllContainers(pod).SelectMany(c => c.Resources!.Requests ?? []).Select(r => r.Key);

    /// <summary>Containers run together, init containers one by one before them.</summary>
    private static long Request(Pod pod, string resource, long missing = 0) => Math.Max(
        pod.Spec!.Containers!.Sum(c => Amount(c.Resources!.Requests, resource) ?? missing),
        (pod.Spec.InitContainers ?? []).Select(c => Amount(c.Resources!.Requests, resource) ?? missing).DefaultIfEmpty().Max());

    private static long Room(Node node, string resource) => Amount(node.Status!.Allocatable, resource) ?? 0;

    /// <summary>The examples write processors in thousandths, and all else as plain numbers.</summary>
    private static long? Amount(Dictionary<string, Quantity>? amounts, string resource) =>
        amounts is not null && amounts.TryGetValue(resource, out var amount) ? long.Parse(amount.ToString().TrimEnd('m')) : null;
}
