using Trireme.Api;
using Trireme.Api.Disruption;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Autoscaling.V2;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Api.Pods;
using Trireme.Api.Selectors;
using Trireme.Api.Volumes;
using Trireme.Audit.Machines;
using Trireme.Audit.Reading;
using Trireme.Client.LeaderElection;

namespace Trireme.Audit.Model;

/// <summary>An <see cref="Inventory"/> and what hangs on what in it. Each part is worked out when it is first asked for; for one thread.</summary>
internal sealed class ClusterModel(Inventory inventory)
{
    public const string System = "kube-system";

    private readonly ILookup<Type, IKubernetesObject> _byType = inventory.Objects.ToLookup(o => o.GetType());
    private readonly ILookup<(Type, string?), IKubernetesObject> _byNamespace = inventory.Objects.ToLookup(o => (o.GetType(), o.Namespace));
    private readonly ILookup<(Type, string?, string?), IKubernetesObject> _byName = inventory.Objects.ToLookup(o => (o.GetType(), o.Namespace, o.Metadata.Name));
    private readonly Dictionary<Service, IReadOnlyList<Workload>> _behind = [];
    private readonly Dictionary<string, IReadOnlyList<Workload>> _at = [];
    private readonly Dictionary<PodDisruptionBudget, IReadOnlyList<Workload>> _under = [];
    private readonly Dictionary<Service, bool> _isSpread = [];

    public Inventory Inventory { get; } = inventory;

    public IReadOnlyList<Node> Nodes => field ??= [.. All<Node>().DistinctBy(n => n.Name)];

    /// <summary>Of the nodes that have said something. What was given goes before what stands at the Node.</summary>
    public IReadOnlyList<(Node Node, MachineFacts Facts)> Machines => field ??=
    [
        .. from node in Nodes
           let facts = Inventory.Machines.FirstOrDefault(m => m.Name == node.Name) ?? MachineFacts.Parse(node.Annotation(MachineFacts.Annotation))
           where facts is not null
           select (node, facts),
    ];

    public ControlPlane ControlPlane => field ??= new(this);

    /// <summary>Not those below the default priority: they hold room for others.</summary>
    public IReadOnlyList<Workload> Workloads => field ??= [.. FindWorkloads().Where(w => !w.Pods.Any(p => p.Spec?.Priority < 0))];

    public ILookup<string?, Workload> WorkloadsIn => field ??= Workloads.ToLookup(w => w.Namespace);

    public IReadOnlyList<CalledBackend> Backends => field ??= [.. CalledBackend.All(this)];

    /// <summary>What answers behind the Service of cluster DNS.</summary>
    public IReadOnlyList<Workload> Dns => field ??= [.. In<Service>(System).Where(s => s.Name is "kube-dns" or "coredns" || s.Label("k8s-app") == "kube-dns").SelectMany(Behind).Distinct()];

    /// <summary>Workloads without which others, or the API, do not work.</summary>
    public IReadOnlySet<Workload> Vital => field ??= Dns.Concat(Backends.Where(b => b.IsNeeded).SelectMany(b => b.Workloads)).ToHashSet();

    public IReadOnlyList<Domain> Domains => field ??= [.. Domain.All(this)];

    /// <summary>Those that nodes run from files.</summary>
    public IEnumerable<Pod> StaticPods => All<Pod>().Where(p => p.IsActive() && OwnerOf(p).Kind == "Node");

    public ILookup<(string? Namespace, string? Service), Ingress> IngressesTo => field ??=
        All<Ingress>().SelectMany(i => i.Backends, (i, b) => (i, b)).ToLookup(p => (p.i.Namespace, p.b.Name), p => p.i);

    public ILookup<(string? Namespace, string? Service), EndpointSlice> SlicesOf => field ??= All<EndpointSlice>().ToLookup(s => (s.Namespace, s.Label(WellKnownLabels.ServiceName)));

    public FailoverModel Failover => field ??= new(this);

    public StorageModel Storage => field ??= new(this);

    public Health Health => field ??= new(this);

    public Placement Placement => field ??= new(this);

    /// <summary>What the loss of each domain would do.</summary>
    public IReadOnlyList<Loss> Losses => field ??= [.. Domains.Select(domain => new Loss(this, domain))];

    public ILookup<string?, (Workload Workload, Pod Pod)> ServingOn => field ??= Workloads.SelectMany(w => w.Serving, (w, p) => (w, p)).ToLookup(s => s.p.Spec?.NodeName);

    private IReadOnlySet<string?> LeaseHolders => field ??= All<Lease>().Select(l => l.Spec?.HolderIdentity is { } holder ? LeaderElectionOptions.HostOf(holder) : null).ToHashSet();

    private ILookup<Workload, Service> Services => field ??= All<Service>().SelectMany(Behind, (s, w) => (s, w)).ToLookup(p => p.w, p => p.s);

    private ILookup<Workload, PodDisruptionBudget> Budgets => field ??=
        All<PodDisruptionBudget>().SelectMany(Under, (b, w) => (b, w)).Where(p => DisruptionBudgets.Selects(p.b, p.w.Labels)).ToLookup(p => p.w, p => p.b);

    private LabelIndex<Workload> WorkloadIndex => field ??=
        new([.. Workloads.SelectMany(w => w.Pods.Select(p => p.Metadata.Labels).Prepend(w.Labels), (w, labels) => (w, w.Namespace, labels))]);

    private LabelIndex<Pod> PodIndex => field ??= new([.. All<Pod>().Select(p => (p, p.Namespace, p.Metadata.Labels))]);

    private ILookup<string?, Service?> ServicesByHost => field ??= All<Service>()
        .SelectMany(s => (s.Status?.LoadBalancer?.Ingress ?? []).Select(i => i.Ip).Append(s.Spec?.ClusterIP), (s, host) => (Host: host, Service: (Service?)s))
        .Concat(from ingress in All<Ingress>()
                from rule in ingress.Spec?.Rules ?? []
                from path in rule.Http?.Paths ?? []
                select (rule.Host, Service: Find<Service>(ingress.Namespace, path.Backend?.Service?.Name)))
        .ToLookup(p => p.Host, p => p.Service);

    public IEnumerable<T> All<T>() => _byType[typeof(T)].Cast<T>();

    public IEnumerable<T> In<T>(string? @namespace) => _byNamespace[(typeof(T), @namespace)].Cast<T>();

    public T? Find<T>(string? @namespace, string? name) => _byName[(typeof(T), @namespace, name)].Cast<T>().LastOrDefault();

    /// <summary>Whether what is not there of a kind does not exist.</summary>
    public bool Knows<T>() => Inventory.Complete.Contains(typeof(T));

    /// <summary>By their templates, or by labels that pods got later.</summary>
    public IReadOnlyList<Workload> Behind(Service? service) => service is null ? []
        : _behind.GetValueOrDefault(service) ?? (_behind[service] = WorkloadIndex.Matching(service.Namespace, LabelRequirements.OfSet(service.Spec?.Selector)));

    /// <summary>Static pods and those of Jobs too.</summary>
    public IEnumerable<Pod> ReadyBehind(Service service) => PodsMatching(service.Namespace, LabelRequirements.OfSet(service.Spec?.Selector)).Where(p => p.IsActive() && p.IsReady());

    public IEnumerable<Pod> PodsMatching(string? @namespace, LabelRequirements selector) => PodIndex.Matching(@namespace, selector);

    /// <summary>Whether it has had its time to start.</summary>
    public bool IsSettled(IKubernetesObject obj) => IsSettled(obj.Metadata.CreationTimestamp);

    /// <summary>Whether controllers have had their time to answer what happened then.</summary>
    public bool IsSettled(DateTimeOffset? since) => !(Inventory.Now - since < TimeSpan.FromMinutes(1));

    public IEnumerable<Workload> Under(PodDisruptionBudget budget) =>
        _under.GetValueOrDefault(budget) ?? (_under[budget] = WorkloadIndex.Matching(budget.Namespace, LabelRequirements.Of(budget.Spec?.Selector)));

    public IEnumerable<Service> ServicesOf(Workload workload) => Services[workload];

    public IEnumerable<PodDisruptionBudget> BudgetsOf(Workload workload) => Budgets[workload];

    /// <summary>Whether other workloads answer for each of its Services too, as beside a canary, and are not lost together with it.</summary>
    public bool HasStandIn(Workload workload) => ServicesOf(workload).Any() && ServicesOf(workload).All(service => Behind(service).Any(other => other != workload && other.Least > 0
        && (other.Pods.Count == 0 && !Knows<Pod>() ? other.Pin is null || other.Pin != workload.Pin
            : Health.IsCatchingUp(other) || (other.Serving.Count > 0 && IsSpread(service)))));

    /// <summary>The smallest domain that holds all of these that is ready; null when they outlive any, or more are on their way.</summary>
    public Domain? Holding(IReadOnlyList<Workload> workloads) => workloads.Any(Health.IsCatchingUp) ? null : Holding(workloads.SelectMany(w => w.Serving));

    /// <summary>The workloads that a host's name or address leads to, if it is one of this cluster's.</summary>
    public IReadOnlyList<Workload> At(string host) => _at.GetValueOrDefault(host) ?? (_at[host] =
        [.. ServicesByHost[host].Append(host.Split('.') is [var name, var space, "svc", ..] ? Find<Service>(space, name) : null).SelectMany(Behind).Distinct()]);

    public IEnumerable<PersistentVolume> VolumesOf(Pod pod) =>
        VolumeClaims.NamesOf(pod).Select(claim => Find<PersistentVolume>(null, Find<PersistentVolumeClaim>(pod.Namespace, claim)?.Spec?.VolumeName)).OfType<PersistentVolume>();

    /// <summary>What an add-on does for the whole cluster; null for another workload.</summary>
    public string? DutyOf(Workload workload) => workload.Spec.Words.Select(w => w.TrimStart('-').ToLowerInvariant()).ToList() switch
    {
        var words when words.Exists(w => w.Split('=')[0] is "controller-class" or "providers.kubernetesingress" or "publish-service")
            || workload.Spec.Runs("ingress-nginx/controller") || workload.Spec.Runs("traefik:") => "all traffic through Ingresses",
        _ when workload.Spec.Runs("csi-attacher") || workload.Spec.Runs("csi-provisioner") => "provisioning and attaching volumes, including those of pods that fail over",
        var words when words.Exists(w => w.Split('=') is ["leader-elect" or "leader-election" or "enable-leader-election", .. var value] && value is [] or ["true"])
            || (words.Exists(w => w.StartsWith("leader-election-namespace", StringComparison.Ordinal)) && !words.Contains("leader-elect=false"))
            || workload.Pods.Any(p => LeaseHolders.Contains(p.Name)) => "reconciliation by this controller",
        _ => null,
    };

    /// <summary>The smallest domain that holds all these pods; null when they outlive any. A domain that holds the whole cluster is no fault of theirs.</summary>
    public Domain? Holding(IEnumerable<Pod> pods) => Holding(pods.Select(p => p.Spec?.NodeName ?? ""));

    /// <summary>The same of machines.</summary>
    public Domain? Holding(IEnumerable<string> machines) => machines.ToHashSet() is { Count: > 0 } nodes
        ? Domains.FirstOrDefault(d => d.Machines.Count < Nodes.Count && d.Machines.IsSupersetOf(nodes))
        : null;

    /// <summary>Time from a node's failure until its pod is replaced; null if that needs an operator.</summary>
    public TimeSpan? RecoveryOf(Workload workload) => Failover.RecoveryOf(workload);

    /// <summary><see cref="RecoveryOf"/> for people.</summary>
    public string Outage(Workload workload) => workload.Serving.Any(p => !Placement.Eligible(workload, p).Skip(1).Any()) && Nodes.Count > 0
        ? "until that node is back; no other node is eligible"
        : RecoveryOf(workload) is { } time ? $"about {FailoverModel.Format(time)} until it is rescheduled{(workload.HostData is null ? "" : ", without its files")}{FasterWith(workload)}"
        : workload.Kind == "StatefulSet" ? $"until the node is back, is removed, or gets the taint {WellKnownTaints.OutOfService}"
        : "until the node is back or the pod is replaced manually";

    private string FasterWith(Workload workload) =>
        Failover.AwaitsSwitch(workload) ? $" ({FailoverModel.Format(FailoverTimings.Stateless)} after '{FailoverModel.EnableCommand}')" : "";

    private bool IsSpread(Service service) =>
        _isSpread.TryGetValue(service, out var known) ? known : _isSpread[service] = Holding(Behind(service).SelectMany(w => w.Serving)) is null;

    private IEnumerable<Workload> FindWorkloads()
    {
        var pods = All<Pod>().Where(p => p.IsActive()).GroupBy(OwnerOf).ToDictionary(g => g.Key, g => g.ToList());
        var leaving = All<Pod>().Where(p => p.Metadata.DeletionTimestamp is not null).ToLookup(OwnerOf);
        var autoscalers = All<HorizontalPodAutoscaler>().ToLookup(a => (a.Spec?.ScaleTargetRef?.Kind, a.Namespace, a.Spec?.ScaleTargetRef?.Name));

        // cluster-proportional-autoscaler sets the replicas by the nodes, which manifests do not show: they are taken for several.
        var proportional = All<Deployment>().Select(d => (d.Namespace, Spec: d.Spec?.Template?.Spec)).Where(d => !Knows<Pod>() && d.Spec.Runs("proportional-autoscaler"))
            .Select(d => (d.Namespace, d.Spec.Words.Flag("--target")?.Split('/')[^1])).ToHashSet();
        List<Workload> known =
        [
            .. All<Deployment>().Select(d => Make(
                d, (d.Kind ?? "Deployment", d.Namespace, d.Name), d.Spec?.Template, Math.Max(d.Spec?.Replicas ?? 1, proportional.Contains((d.Namespace, d.Name)) ? 2 : 0))),
            .. All<StatefulSet>().Select(s => Make(s, ("StatefulSet", s.Namespace, s.Name), s.Spec?.Template, s.Spec?.Replicas ?? 1)),
            .. All<DaemonSet>().Select(d => Make(d, ("DaemonSet", d.Namespace, d.Name), d.Spec?.Template, null)),
        ];

        // Static pods belong to their machines, and what is not restarted is meant to end.
        return known.Concat(pods.ToList().Where(g => g.Key.Kind != "Node" && g.Value[0].Spec?.RestartPolicy is null or RestartPolicy.Always && g.Value[0].Annotation("helm.sh/hook") is null)
            .Select(g => Make(g.Value[0], g.Key, TemplateOf(g.Value[0]), null)));

        Workload Make(IKubernetesObject obj, (string Kind, string? Namespace, string Name) key, PodTemplateSpec? template, int? replicas)
        {
            var own = pods.Remove(key, out var found) ? found : [];
            return new Workload(obj, template)
            {
                Kind = key.Kind,
                Name = key.Name,
                Replicas = replicas ?? own.Count,
                Autoscaler = autoscalers[key].FirstOrDefault(),
                Pods = own,
                Leaving = [.. leaving[key]],
                Serving = [.. own.Where(p => p.IsReady() && Find<Node>(null, p.Spec?.NodeName)?.IsUp != false)],
            };
        }
    }

    private static PodTemplateSpec TemplateOf(Pod pod)
    {
        var spec = pod.Spec?.Clone() ?? new();
        spec.NodeName = null;
        return new PodTemplateSpec { Metadata = pod.Metadata, Spec = spec };
    }

    // A Deployment's ReplicaSets are named after it.
    private static (string Kind, string? Namespace, string Name) OwnerOf(Pod pod) =>
        (pod.Metadata.OwnerReferences?.Find(o => o.Controller == true) ?? pod.Metadata.OwnerReferences?.FirstOrDefault()) switch
        {
            { Kind: "ReplicaSet", Name: { } name } when pod.Label("pod-template-hash") is { } hash && name.EndsWith("-" + hash, StringComparison.Ordinal) =>
                ("Deployment", pod.Namespace, name[..^(hash.Length + 1)]),
            { Kind: { } kind, Name: { } name } => (kind, pod.Namespace, name),
            _ => (pod.Annotation(PodStates.MirrorAnnotation) is null ? "Pod" : "Node", pod.Namespace, pod.Name),
        };
}
