using System.Text;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;

namespace Trireme.Bench.Scheduler;

/// <summary>What is there, and what comes to be scheduled.</summary>
/// <param name="Name">What it is asked for by.</param>
/// <param name="Present">How many pods are on the nodes before, given out in turn.</param>
/// <param name="PresentPod">Makes them, by number.</param>
/// <param name="Measured">How many pods come.</param>
/// <param name="MeasuredPod">Makes them, by number.</param>
/// <param name="Waiting">How many pods that fit nowhere come first; their refusal is measured too.</param>
internal sealed record Shape(string Name, int Present, Func<int, Pod> PresentPod, int Measured, Func<int, Pod> MeasuredPod, int Waiting = 0)
{
    /// <summary>How many pods wait behind a scheduling gate all the while.</summary>
    public int Gated { get; init; }

    /// <summary>What else happens meanwhile, and is not counted: so often, and the requests of each turn. Only through an API, where time passes.</summary>
    public (TimeSpan Every, Func<int, IEnumerable<Call>> Calls)? Beside { get; init; }
}

/// <summary>A request to the API.</summary>
internal sealed record Call(HttpMethod Method, string Path, string? Body = null)
{
    public static string Pods(string space) => $"/api/v1/namespaces/{space}/pods";

    public static Call Create<T>(string collection, T model)
        where T : class, IModel<T> => new(HttpMethod.Post, collection, Encoding.UTF8.GetString(ModelJson.ToUtf8(model)));

    public static Call Create(Pod pod) => Create(Pods(pod.Metadata.Namespace!), pod);
}

/// <summary>Workloads after those of Kubernetes' scheduler_perf, with its nodes (4 cores, 32 GiB, 110 pods) and its pods (0.1 cores, 500 MiB).</summary>
/// <param name="nodes">The numbers of pods are for 5,000, and in proportion for others.</param>
/// <param name="percent">Of the pods that come; less for a short run.</param>
internal sealed class Shapes(int nodes, int percent)
{
    public const string Before = "sched-0";
    public const string Space = "sched-1";
    public const string HighPriority = "bench-high";
    public const string Services = $"/api/v1/namespaces/{Before}/services";

    /// <summary>The label of nodes that belong to one shape.</summary>
    public const string Passing = "passing";

    public IEnumerable<Shape> All => new Shape[]
    {
        new("basic", 1000, Plain, 10_000, Plain),
        new("daemons", 0, Plain, 5000, i => Near(new() { MatchFields = [new() { Key = "metadata.name", Operator = "In", Values = [NodeName(i)] }] })),
        new("node-affinity", 5000, InTwoZones, 10_000, InTwoZones),
        new("affinity", 5000, Together, 5000, Together),
        new("anti-affinity", 1000, Apart, 2000, Apart),
        new("preferred-affinity", 5000, RatherTogether, 5000, RatherTogether),
        new("preferred-anti-affinity", 5000, RatherApart, 5000, RatherApart),
        new("spread", 5000, Plain, 5000, _ => Spread("DoNotSchedule")),
        new("preferred-spread", 5000, Plain, 5000, _ => Spread("ScheduleAnyway")),
        new("deployment", 5000, Plain, 10_000, _ => Owned("large")),
        new("small-deployments", 50_000, i => Owned($"old-{i / 5}"), 5000, i => Owned($"new-{i / 5}")),
        new("preemption-async", 20_000, Filler, 5000, Plain) { Beside = (TimeSpan.FromMilliseconds(200), i => [Call.Create(Named(Urgent(i), Before, $"urgent-{i}"))]) },
        new("preemption", 20_000, Filler, 5000, Urgent),
        new("mixed-churn", 0, Plain, 10_000, Plain) { Beside = (TimeSpan.FromSeconds(1), ComeAndGo) },
        new("gated", 20_000, Plain, 20_000, Plain) { Gated = 10_000, Beside = (TimeSpan.FromMilliseconds(20), i => [new(HttpMethod.Delete, $"{Call.Pods(Before)}/present-{i}")]) },
        new("unschedulable", 1000, Plain, 10_000, Plain, Waiting: 5000),
    }.Select(s => s with { Present = Scaled(s.Present, 100), Measured = Scaled(s.Measured, percent), Waiting = Scaled(s.Waiting, percent), Gated = Scaled(s.Gated, 100) });

    public IEnumerable<Node> Nodes => Enumerable.Range(0, nodes).Select(i => new Node
    {
        Metadata = new ObjectMeta
        {
            Name = NodeName(i),
            Labels = new() { [WellKnownLabels.Hostname] = NodeName(i), [WellKnownLabels.Zone] = $"zone-{i % 3}", [WellKnownLabels.Region] = "one" },
        },
        Status = new NodeStatus { Capacity = Room(), Allocatable = Room(), Conditions = [new() { Type = "Ready", Status = "True" }] },
    });

    /// <summary>Those of a ReplicaSet share the namespace with the pods that come, where selectors meet them; the others have one of their own, as upstream's.</summary>
    public IEnumerable<Pod> Present(Shape shape) => Enumerable.Range(0, shape.Present).Select(i =>
    {
        var pod = shape.PresentPod(i);
        pod.Spec!.NodeName = NodeName(i);
        return Named(pod, pod.Metadata.OwnerReferences is null ? Before : Space, $"present-{i}");
    });

    public static IEnumerable<Pod> Waiting(Shape shape) => Enumerable.Range(0, shape.Waiting).Select(i => Named(Asking("9"), Space, $"waiting-{i}"));

    public static IEnumerable<Pod> Gated(Shape shape) =>
        Enumerable.Range(0, shape.Gated).Select(i => Named(Asking("100m", s => s.SchedulingGates = [new() { Name = "example.com/hold" }]), Before, $"gated-{i}"));

    public static IEnumerable<Pod> Measured(Shape shape) => Enumerable.Range(0, shape.Measured).Select(i => Named(shape.MeasuredPod(i), Space, $"measured-{i}"));

    /// <summary>The owners of the pods that come, whose selectors they are spread by.</summary>
    public static IEnumerable<ReplicaSet> Owners(Shape shape) => Measured(shape).Where(p => p.Metadata.OwnerReferences is not null).DistinctBy(OwnerOf).Select(p => new ReplicaSet
    {
        Metadata = new ObjectMeta { Namespace = Space, Name = OwnerOf(p) },
        Spec = new ReplicaSetSpec
        {
            Replicas = 0,
            Selector = new LabelSelector { MatchLabels = p.Metadata.Labels },
            Template = new PodTemplateSpec { Metadata = new ObjectMeta { Labels = p.Metadata.Labels }, Spec = p.Spec },
        },
    });

    public static string? OwnerOf(Pod pod) => pod.Metadata.OwnerReferences?[0].Name;

    private int Scaled(int pods, int share) => (int)((long)pods * nodes * share / 500_000);

    private string NodeName(int i) => $"bench-{i % nodes}";

    private static Dictionary<string, Quantity> Room() => new() { ["cpu"] = "4", ["memory"] = "32Gi", ["pods"] = "110" };

    private static Pod Named(Pod pod, string space, string name)
    {
        (pod.Metadata.Namespace, pod.Metadata.Name) = (space, name);
        return pod;
    }

    private static Pod Asking(string cpu, Action<PodSpec>? change = null)
    {
        var spec = new PodSpec
        {
            // No kubelet is there to end it.
            TerminationGracePeriodSeconds = 0,
            Containers = [new Container { Name = "pause", Image = "registry.k8s.io/pause:3.10", Resources = new() { Requests = new() { ["cpu"] = cpu, ["memory"] = "500Mi" } } }],
        };
        change?.Invoke(spec);
        return new Pod { Metadata = new ObjectMeta(), Spec = spec };
    }

    private static Pod Plain(int _) => Asking("100m");

    /// <summary>Four fill a node.</summary>
    private static Pod Filler(int _) => Asking("900m");

    /// <summary>Takes the room of three of those.</summary>
    private static Pod Urgent(int _) => Asking("3", s => (s.PriorityClassName, s.Priority) = (HighPriority, 10));

    /// <summary>A node without room, an important pod that fits nowhere, and a Service take the places of those of the turn before.</summary>
    private static IEnumerable<Call> ComeAndGo(int turn)
    {
        var name = $"churn-{turn}";
        Call[] made =
        [
            Call.Create("/api/v1/nodes", new Node { Metadata = new() { Name = name, Labels = new() { [Passing] = "" } } }),
            Call.Create(Named(Asking("9", s => (s.PriorityClassName, s.Priority) = (HighPriority, 10)), Before, name)),
            Call.Create(Services, new Service { Metadata = new() { Name = name }, Spec = new() { Selector = new() { ["app"] = "none" }, Ports = [new() { Port = 8080 }] } }),
        ];
        return turn == 0 ? made : made.Select(call => new Call(HttpMethod.Delete, $"{call.Path}/churn-{turn - 1}")).Concat(made);
    }

    private static Pod Blue(Action<PodSpec> change)
    {
        var pod = Asking("100m", change);
        pod.Metadata.Labels = Blues().MatchLabels;
        return pod;
    }

    private static LabelSelector Blues() => new() { MatchLabels = new() { ["color"] = "blue" } };

    private static PodAffinityTerm BluesIn(string topologyKey) => new() { LabelSelector = Blues(), Namespaces = [Before, Space], TopologyKey = topologyKey };

    private static Pod Near(NodeSelectorTerm term) =>
        Asking("100m", s => s.Affinity = new() { NodeAffinity = new() { RequiredDuringSchedulingIgnoredDuringExecution = new() { NodeSelectorTerms = [term] } } });

    private static Pod InTwoZones(int _) => Near(new() { MatchExpressions = [new() { Key = WellKnownLabels.Zone, Operator = "In", Values = ["zone-1", "zone-2"] }] });

    private static Pod Together(int _) =>
        Blue(s => s.Affinity = new() { PodAffinity = new() { RequiredDuringSchedulingIgnoredDuringExecution = [BluesIn(WellKnownLabels.Region)] } });

    private static Pod Apart(int _) =>
        Blue(s => s.Affinity = new() { PodAntiAffinity = new() { RequiredDuringSchedulingIgnoredDuringExecution = [BluesIn(WellKnownLabels.Hostname)] } });

    private static List<WeightedPodAffinityTerm> Rather() => [new() { Weight = 1, PodAffinityTerm = BluesIn(WellKnownLabels.Hostname) }];

    private static Pod RatherTogether(int _) => Blue(s => s.Affinity = new() { PodAffinity = new() { PreferredDuringSchedulingIgnoredDuringExecution = Rather() } });

    private static Pod RatherApart(int _) => Blue(s => s.Affinity = new() { PodAntiAffinity = new() { PreferredDuringSchedulingIgnoredDuringExecution = Rather() } });

    private static Pod Spread(string otherwise) =>
        Blue(s => s.TopologySpreadConstraints = [new() { MaxSkew = 5, TopologyKey = WellKnownLabels.Zone, WhenUnsatisfiable = otherwise, LabelSelector = Blues() }]);

    private static Pod Owned(string owner)
    {
        var pod = Asking("100m");
        pod.Metadata.Labels = new() { ["app"] = owner, ["pod-template-hash"] = "5d4f8c7b9" };
        pod.Metadata.OwnerReferences = [new() { ApiVersion = "apps/v1", Kind = "ReplicaSet", Name = owner, Uid = $"uid-{owner}", Controller = true }];
        return pod;
    }
}
