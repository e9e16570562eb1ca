using CsCheck;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using static Trireme.Scheduler.Tests.Objects;

namespace Trireme.Scheduler.Tests.Model;

/// <summary>Nodes and pods of few words, so that they often meet: any label may be missing, and any selector may match. They have no names yet.</summary>
internal static class Examples
{
    public const int NodeNames = 6;

    private const long Mebibyte = 1 << 20;

    public static Gen<Node> Nodes() => Gen.Select(
        Labels((Zone, ["z0", "z0", "z1", "z1", "z2", null]), ("rack", ["1", "2", "3", null]), (Hostname, ["own", "own", "own", "own", "own", "twin", null])),
        Amounts(("cpu", ["2000m", "2000m", "4000m", "3500m", null]), ("memory", [$"{4096 * Mebibyte}", $"{6000 * Mebibyte}"]), ("pods", ["4", "110"]), ("a.b/gpu", ["2", null])),
        Sometimes(4, Gen.Select(Any("a", "b"), Any("x", "y"), Any("NoSchedule", "NoExecute", "PreferNoSchedule", "PreferNoSchedule"), (k, v, e) => new Taint { Key = k, Value = v, Effect = e })),
        Sometimes(2, Any(("small:latest", 20), ("large:1", 900), ("host:5000/huge:latest", 2500)).Select(i => new ContainerImage { Names = [i.Item1], SizeBytes = i.Item2 * Mebibyte })),
        Gen.Int[0, 14],
        (labels, room, taints, images, cordon) => new Node
        {
            Metadata = new ObjectMeta { Labels = labels },
            Spec = new NodeSpec { Taints = taints, Unschedulable = cordon == 14 },
            Status = new NodeStatus { Allocatable = room, Images = images },
        });

    public static Gen<Pod> Pods() => Gen.Select(Any("one", "one", "one", "two"), Labels(("app", ["a", "a", "b", null]), ("hash", ["1", "2", null])), Specs(), (space, labels, spec) => new Pod
    {
        Metadata = new ObjectMeta { Namespace = space, Labels = labels },
        Spec = spec,
        Status = new PodStatus(),
    });

    private static Gen<PodSpec> Specs() => Gen.Select(
        Containers().List[1, 2],
        Sometimes(6, Containers()),
        Sometimes(6, Images().Select(image => new Volume { Name = "image", Image = new ImageVolumeSource { Reference = image } })),
        Sometimes(3, Tolerations()),
        Sometimes(3, Constraints()),
        Affinities(),
        Sometimes(10, Any("z0", "z1")),
        Any(0, 0, 1, 5, 9),
        (containers, init, volumes, tolerations, constraints, affinity, zone, priority) => new PodSpec
        {
            Containers = containers,
            InitContainers = init,
            Volumes = volumes,
            Tolerations = tolerations,
            TopologySpreadConstraints = constraints,
            Affinity = affinity,
            NodeSelector = zone is null ? null : new() { [Zone] = zone[0] },
            Priority = priority,
        });

    private static Gen<Container> Containers() => Gen.Select(
        Amounts(("cpu", [null, "0m", "100m", "450m", "1000m", "1700m"]), ("memory", [null, "0", $"{300 * Mebibyte}", $"{1500 * Mebibyte}"]), ("a.b/gpu", [.. new string?[11], "1"])),
        Images(),
        Sometimes(8, Gen.Select(Any("TCP", "TCP", "UDP"), Any(null, "10.0.0.1", "10.0.0.2"), (protocol, ip) => new ContainerPort { HostPort = 80, Protocol = protocol, HostIP = ip })),
        (requests, image, ports) => new Container { Name = "c", Image = image, Ports = ports, Resources = new ResourceRequirements { Requests = requests } });

    private static Gen<Toleration> Tolerations() =>
        Any<Toleration>(new() { Operator = "Exists" }, new() { Key = "a", Operator = "Exists" }, new() { Key = "b", Value = "x" }, new() { Key = "a", Value = "y", Effect = "NoSchedule" });

    private static Gen<string> Images() => Any("small", "large:1", "large", "host:5000/huge");

    private static Gen<TopologySpreadConstraint> Constraints() => Gen.Select(
        Keys(),
        Selectors(),
        Gen.Int[1, 2],
        Any("DoNotSchedule", "ScheduleAnyway"),
        Any<int?>(null, null, 2, 4),
        Any(null, "Honor", "Ignore"),
        Any(null, "Honor", "Ignore"),
        Sometimes(5, Any("hash")),
        (key, selector, skew, otherwise, domains, affinity, taints, own) => new TopologySpreadConstraint
        {
            TopologyKey = key,
            LabelSelector = selector,
            MaxSkew = skew,
            WhenUnsatisfiable = otherwise,
            MinDomains = domains,
            NodeAffinityPolicy = affinity,
            NodeTaintsPolicy = taints,
            MatchLabelKeys = own,
        });

    private static Gen<Affinity> Affinities() => Gen.Select(
        Sometimes(6, NodeTerms()),
        Sometimes(4, Gen.Select(NodeTerms(), Any(1, 30, 100), (term, weight) => new PreferredSchedulingTerm { Preference = term, Weight = weight })),
        Sometimes(6, PodTerms()),
        Sometimes(4, WeightedPodTerms()),
        Sometimes(6, PodTerms()),
        Sometimes(4, WeightedPodTerms()),
        (nodes, ratherNodes, near, ratherNear, far, ratherFar) => new Affinity
        {
            NodeAffinity = new()
            {
                RequiredDuringSchedulingIgnoredDuringExecution = nodes is null ? null : new() { NodeSelectorTerms = nodes },
                PreferredDuringSchedulingIgnoredDuringExecution = ratherNodes,
            },
            PodAffinity = new() { RequiredDuringSchedulingIgnoredDuringExecution = near, PreferredDuringSchedulingIgnoredDuringExecution = ratherNear },
            PodAntiAffinity = new() { RequiredDuringSchedulingIgnoredDuringExecution = far, PreferredDuringSchedulingIgnoredDuringExecution = ratherFar },
        });

    private static Gen<NodeSelectorTerm> NodeTerms() => Any<NodeSelectorTerm>(
        new() { MatchExpressions = [new() { Key = Zone, Operator = "In", Values = ["z0", "z2"] }] },
        new() { MatchExpressions = [new() { Key = Zone, Operator = "NotIn", Values = ["z0"] }] },
        new() { MatchExpressions = [new() { Key = Zone, Operator = "Exists" }, new() { Key = "rack", Operator = "Gt", Values = ["1"] }] },
        new() { MatchExpressions = [new() { Key = "rack", Operator = "Lt", Values = ["3"] }] },
        new() { MatchFields = [new() { Key = "metadata.name", Operator = "In", Values = ["n1"] }] },
        new() { MatchFields = [new() { Key = "metadata.name", Operator = "NotIn", Values = ["n2"] }] });

    private static Gen<WeightedPodAffinityTerm> WeightedPodTerms() =>
        Gen.Select(PodTerms(), Any(1, 1, 7, 100), (term, weight) => new WeightedPodAffinityTerm { PodAffinityTerm = term, Weight = weight });

    private static Gen<PodAffinityTerm> PodTerms() => Gen.Select(
        Keys(),
        Selectors(),
        Sometimes(4, Any("one", "two")),
        Any(null, null, null, null, new LabelSelector(), Selector("team", "x")),
        Sometimes(8, Any("hash")),
        Sometimes(8, Any("hash")),
        (key, selector, spaces, spaceSelector, same, other) => new PodAffinityTerm
        {
            TopologyKey = key,
            LabelSelector = selector,
            Namespaces = spaces,
            NamespaceSelector = spaceSelector,
            MatchLabelKeys = same,
            MismatchLabelKeys = other,
        });

    private static Gen<string> Keys() => Any(Zone, Zone, Zone, Zone, Hostname, Hostname, Hostname, Hostname, "rack", "rack", "nowhere");

    private static Gen<LabelSelector?> Selectors() => Any(
        Selector("app", "a"),
        Selector("app", "a"),
        Selector("app", "a"),
        Selector("app", "b"),
        new() { MatchLabels = new() { ["app"] = "a", ["hash"] = "1" } },
        new() { MatchExpressions = [new() { Key = "app", Operator = "In", Values = ["a", "b"] }] },
        new() { MatchExpressions = [new() { Key = "app", Operator = "NotIn", Values = ["a"] }] },
        new() { MatchExpressions = [new() { Key = "hash", Operator = "DoesNotExist" }] },
        new LabelSelector(),
        null);

    public static Gen<T> Any<T>(params T[] values) => Gen.Int[0, values.Length - 1].Select(i => values[i]);

    /// <summary>One or two of them in one case of so many, else null.</summary>
    private static Gen<List<T>?> Sometimes<T>(int cases, Gen<T> items) => Gen.Int[1, cases].SelectMany(i => i == cases ? items.List[1, 2].Select(l => (List<T>?)l) : Gen.Const((List<T>?)null));

    /// <summary>One of its values for each key; null leaves the key out.</summary>
    private static Gen<Dictionary<string, string>> Labels(params (string Key, string?[] Values)[] choices) => Gen.Int[0, 419].Array[choices.Length].Select(picks =>
        choices.Select((c, i) => (c.Key, Value: c.Values[picks[i] % c.Values.Length])).Where(l => l.Value is not null).ToDictionary(l => l.Key, l => l.Value!));

    private static Gen<Dictionary<string, Quantity>> Amounts(params (string Key, string?[] Values)[] choices) =>
        Labels(choices).Select(amounts => amounts.ToDictionary(a => a.Key, a => (Quantity)a.Value));
}
