using System.Text.Json.Serialization;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Timeline;
using Trireme.Audit.Checking;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;
using Trireme.Audit.Reading;
using Trireme.Audit.Rules;
using Trireme.Audit.Timeline;
using Trireme.Client.LeaderElection;

namespace Trireme.Audit.Page;

/// <summary>Something that is said of a part, and how alarming it is.</summary>
/// <param name="Level">Null when all is well; <c>Info</c> when that is unknown.</param>
/// <param name="Text">In a few words.</param>
/// <param name="Reasons">In more.</param>
public sealed record Verdict(Level? Level, string Text, IReadOnlyList<string> Reasons);

/// <summary>A machine, what it does now, and whether it may be lost.</summary>
public sealed record PicturedMachine(string Name, string Role, string Address, int Pods, IReadOnlyList<string> Duties, Verdict Verdict)
{
    /// <summary>The share of allocatable CPU that pods request; null if unknown.</summary>
    public double? CpuRequested { get; init; }

    /// <summary>The share of allocatable memory that pods request; null if unknown.</summary>
    public double? MemoryRequested { get; init; }
}

/// <summary>A zone; the name is empty, and the verdict null, for machines that are in none.</summary>
public sealed record PicturedZone(string Name, Verdict? Verdict, IReadOnlyList<PicturedMachine> Machines);

/// <summary>A way to the API, who takes it, and which machines can answer.</summary>
public sealed record PicturedEntrance(string Host, string Users, string Machines);

/// <summary>A workload, and where it is ready.</summary>
public sealed record PicturedWorkload(string Name, int Ready, int Replicas, string Machines, Verdict Verdict)
{
    /// <summary>The parts of <see cref="Name"/>.</summary>
    public Subject? Subject { get; init; }

    /// <summary>Its active pods, unready ones first.</summary>
    public IReadOnlyList<PicturedPod> Pods { get; init; } = [];

    /// <summary>What each event would do to it; empty on other distributions.</summary>
    public IReadOnlyList<Prediction> Forecast { get; init; } = [];
}

/// <summary>A pod of a workload. The node is empty until it is scheduled.</summary>
public sealed record PicturedPod(string Name, string Node, bool IsReady);

/// <summary>An event of the cluster.</summary>
public sealed record PicturedEvent(DateTimeOffset? Time, bool IsWarning, string Subject, string Reason, string Message, string? Namespace = null);

/// <summary>A cluster at one moment, put into words: what the page and <c>trireme status --watch</c> show.</summary>
public sealed record Picture(
    DateTimeOffset Time, Verdict Verdict, IReadOnlyList<PicturedZone> Zones, IReadOnlyList<PicturedEntrance> Entrances, IReadOnlyList<PicturedWorkload> Workloads,
    IReadOnlyList<PicturedEvent> Events, CheckReport Check)
{
    private const int NewestEvents = 40;
    private const int TimelineEntries = 200;

    /// <summary>Null if the cluster records none.</summary>
    public TimelineReport? Timeline { get; init; }

    /// <summary>What the rules with findings look for, by their names.</summary>
    public IReadOnlyDictionary<string, string> Rules => RuleTable.All.Where(r => Check.Findings.Any(f => f.Rule == r.Name)).ToDictionary(r => r.Name, r => r.Why);

    /// <summary>Works it out.</summary>
    public static Picture Of(Inventory inventory)
    {
        var cluster = new ClusterModel(inventory);
        var verdicts = new Verdicts(cluster);
        var pods = cluster.All<Pod>().Where(p => p.IsActive()).ToLookup(p => p.Spec?.NodeName);
        var machines = cluster.Losses.Where(l => l.Domain.IsMachine).OrderBy(l => l.Domain.Name, StringComparer.Ordinal)
            .Select(l => MachineOf(cluster, l, verdicts.Of(l), [.. pods[l.Domain.Name]])).ToList();
        var zones = machines.GroupBy(m => cluster.Find<Node>(null, m.Name)?.Zone ?? "").OrderBy(z => z.Key.Length == 0).ThenBy(z => z.Key, StringComparer.Ordinal)
            .Select(z => new PicturedZone(z.Key, cluster.Losses.Where(l => l.Domain.Kind == "zone" && l.Domain.Name == z.Key).Select(verdicts.Of).FirstOrDefault(), [.. z]));
        var plane = cluster.ControlPlane;
        var offNode = plane.IsSingleProcess ? "a single process" : "unknown";
        var entrances = plane.Entrances.Select(e => new PicturedEntrance(e.Host, e.Users.Listed(), e.Machines.Count == 0 ? "external, redundancy unknown" : e.Machines.Listed()))
            .Concat(plane.VirtualAddresses.GroupBy(v => v.Address.Address, v => v.Machine).Select(g => new PicturedEntrance(g.Key, "external clients", g.Listed())))
            .Append(new("kubernetes.default", "pods", plane.ApiServers.Count == 0 ? offNode : plane.ApiServers.Listed()));
        var events = cluster.All<Event>().Select(e => new PicturedEvent(
            e.Series?.LastObservedTime ?? e.LastTimestamp ?? e.EventTime ?? e.Metadata.CreationTimestamp, e.Type == "Warning", $"{e.InvolvedObject?.Kind} {e.InvolvedObject?.Name}", e.Reason ?? "",
            e.Message ?? "", e.Namespace));
        return new Picture(
            inventory.Now, verdicts.OfCluster(), [.. zones], [.. entrances.DistinctBy(e => e.Host)],
            [.. cluster.Workloads.Where(w => w.Replicas > 0).Select(w => WorkloadOf(w, verdicts.Of(w)) with { Forecast = Forecasts.Of(cluster, w) }).OrderByDescending(w => w.Verdict.Level)],
            [.. events.OrderByDescending(e => e.Time).Take(NewestEvents)], CheckReport.Of(cluster, new CheckOptions()))
        {
            Timeline = TimelineRecord.Of(cluster.Find<ConfigMap>(TimelineRecord.Namespace, TimelineRecord.Name)) is { } record
                ? TimelineReport.Of(record, cluster.Find<Lease>(ClusterModel.System, TimelineReport.RecorderLease), inventory.Now).Shorten(TimelineEntries)
                : null,
        };
    }

    private static PicturedMachine MachineOf(ClusterModel cluster, Loss loss, Verdict verdict, List<Pod> pods)
    {
        var (name, plane) = (loss.Domain.Name, cluster.ControlPlane);
        var node = cluster.Find<Node>(null, name);
        var member = plane.Members.FirstOrDefault(m => m.Machine == name);
        var storage = cluster.Storage.Report is { Error: null } report ? report : null;
        string?[] duties =
        [
            member switch { null or { IsHealthy: false } => null, { IsLeader: true } => "etcd leader", { IsLearner: true } => "etcd learner", _ => "etcd member" },
            plane.ApiServers.Contains(name) ? "API server" : null,
            Leads("kube-controller-manager") ? "controller leader" : null,
            Leads("kube-scheduler") ? "scheduler leader" : null,
            storage?.Monitors.Any(m => m.Node == name && m.InQuorum) == true ? "Ceph monitor" : null,
            storage?.Disks.Any(d => d.Node == name && d.Up) == true ? "storage disk" : null,

            // A machine that has died cannot take its word back.
            plane.ApiServers.Contains(name) && plane.VirtualAddresses.Any(v => v.Machine == name && v.Address.IsHeld) ? "virtual IP" : null,
        ];
        return new PicturedMachine(
            name, node is null ? "etcd only" : node.IsServer ? "server" : "worker", node?.Addresses.FirstOrDefault() ?? "", pods.Count, [.. duties.OfType<string>()],
            verdict)
        {
            CpuRequested = Requested("cpu"),
            MemoryRequested = Requested("memory"),
        };

        double? Requested(string resource) =>
            cluster.Knows<Pod>() && PodResources.Amount(node?.Status?.Allocatable, resource) is > 0 and var total
                ? pods.Sum(p => (double)PodResources.Requested(p, resource)) / (double)total
                : null;

        bool Leads(string lease) => cluster.Find<Lease>(ClusterModel.System, lease)?.Spec?.HolderIdentity is { } holder && LeaderElectionOptions.HostOf(holder) == name;
    }

    private static PicturedWorkload WorkloadOf(Workload workload, Verdict verdict)
    {
        var serving = workload.Serving.ToHashSet();
        var nodes = serving.Select(p => p.Spec?.NodeName).Order(StringComparer.Ordinal).Listed();
        var pods = workload.Pods.Select(p => new PicturedPod(p.Name, p.Spec?.NodeName ?? "", serving.Contains(p)));
        return new(workload.ToString(), serving.Count, workload.Replicas, nodes, verdict)
        {
            Subject = new(workload.Kind, workload.Namespace, workload.Name),
            Pods = [.. pods.OrderBy(p => p.IsReady).ThenBy(p => p.Name, StringComparer.Ordinal)],
        };
    }
}

/// <summary>What the page asks for, again and again.</summary>
/// <param name="Picture">The last that could be made; null before the first.</param>
/// <param name="Trouble">Why there is no newer one; null when it is new.</param>
/// <param name="Lab">What can be done to each machine now; null when this is no lab.</param>
public sealed record PageState(Picture? Picture, string? Trouble, IReadOnlyDictionary<string, IReadOnlyList<string>>? Lab = null);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true)]
[JsonSerializable(typeof(PageState))]
internal sealed partial class PageJson : JsonSerializerContext;
