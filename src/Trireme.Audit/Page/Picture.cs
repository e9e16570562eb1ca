using System.Text.Json.Serialization;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Audit.Checking;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;
using Trireme.Audit.Reading;
using Trireme.Audit.Rules;
using Trireme.Client.LeaderElection;

namespace Trireme.Audit.Page;

/// <summary>Something that is said of a part, and how alarming it is.</summary>
/// <param name="Level">Null when all is well.</param>
/// <param name="Text">In a few words.</param>
/// <param name="Reasons">In more.</param>
public sealed record Verdict(Level? Level, string Text, IReadOnlyList<string> Reasons);

/// <summary>A machine, what it does now, and whether it may be lost.</summary>
public sealed record PicturedMachine(string Name, string Role, string Address, int Pods, IReadOnlyList<string> Duties, Verdict Verdict);

/// <summary>A zone; the name is empty, and the verdict null, for machines that are in none.</summary>
public sealed record PicturedZone(string Name, Verdict? Verdict, IReadOnlyList<PicturedMachine> Machines);

/// <summary>A way to the API, who takes it, and which machines can answer.</summary>
public sealed record PicturedEntrance(string Host, string Users, string Machines);

/// <summary>A workload, and where it is ready.</summary>
public sealed record PicturedWorkload(string Name, int Ready, int Replicas, string Machines, Verdict Verdict);

/// <summary>An event of the cluster.</summary>
public sealed record PicturedEvent(DateTimeOffset? Time, bool IsWarning, string Subject, string Reason, string Message);

/// <summary>A cluster at one moment, put into words: what the page and <c>trireme status --watch</c> show.</summary>
public sealed record Picture(
    DateTimeOffset Time, Verdict Verdict, IReadOnlyList<PicturedZone> Zones, IReadOnlyList<PicturedEntrance> Entrances, IReadOnlyList<PicturedWorkload> Workloads,
    IReadOnlyList<PicturedEvent> Events, CheckReport Check)
{
    private const int NewestEvents = 40;

    /// <summary>What the rules with findings look for, by their names.</summary>
    public IReadOnlyDictionary<string, string> Rules => RuleTable.All.Where(r => Check.Findings.Any(f => f.Rule == r.Name)).ToDictionary(r => r.Name, r => r.Why);

    /// <summary>Works it out.</summary>
    public static Picture Of(Inventory inventory)
    {
        var cluster = new ClusterModel(inventory);
        var machines = cluster.Losses.Where(l => l.Domain.IsMachine).OrderBy(l => l.Domain.Name, StringComparer.Ordinal).Select(l => MachineOf(cluster, l)).ToList();
        var zones = machines.GroupBy(m => cluster.Find<Node>(null, m.Name)?.Zone ?? "").OrderBy(z => z.Key.Length == 0).ThenBy(z => z.Key, StringComparer.Ordinal)
            .Select(z => new PicturedZone(z.Key, cluster.Losses.Where(l => l.Domain.Kind == "zone" && l.Domain.Name == z.Key).Select(l => Judge(cluster, l)).FirstOrDefault(), [.. z]));
        var plane = cluster.ControlPlane;
        var entrances = plane.Entrances.Select(e => new PicturedEntrance(e.Host, e.Users.Listed(), e.Machines.Count == 0 ? "outside of the cluster" : e.Machines.Listed()))
            .Concat(plane.VirtualAddresses.GroupBy(v => v.Address.Address, v => v.Machine).Select(g => new PicturedEntrance(g.Key, "clients outside", g.Listed())))
            .Append(new("kubernetes.default", "pods", plane.ApiServers.Count == 0 ? "not to be seen" : plane.ApiServers.Listed()));
        var events = cluster.All<Event>().Select(e => new PicturedEvent(
            e.Series?.LastObservedTime ?? e.LastTimestamp ?? e.EventTime ?? e.Metadata.CreationTimestamp, e.Type == "Warning", $"{e.InvolvedObject?.Kind} {e.InvolvedObject?.Name}", e.Reason ?? "",
            e.Message ?? ""));
        return new Picture(
            inventory.Now, Judge(cluster), [.. zones], [.. entrances.DistinctBy(e => e.Host)],
            [.. cluster.Workloads.Where(w => w.Replicas > 0).Select(w => WorkloadOf(cluster, w)).OrderByDescending(w => w.Verdict.Level)],
            [.. events.OrderByDescending(e => e.Time).Take(NewestEvents)], CheckReport.Of(cluster, new CheckOptions()));
    }

    private static bool IsReadOnly(ClusterModel cluster) => cluster.Inventory.IsReadOnly || cluster.ControlPlane is { Voters.Count: > 0, Margin: < 0 };

    private static Verdict Judge(ClusterModel cluster)
    {
        var plane = cluster.ControlPlane;
        var losses = cluster.Losses.Where(l => l.Domain.IsMachine).ToList();
        string[] store = plane.Voters.Count == 0 ? ["the store is not to be seen"] : [$"{plane.Voters.Count(v => v.IsHealthy)} of {plane.Voters.Count} voters work, {plane.Needed} are needed"];
        string[] counts = [.. store, $"{cluster.Nodes.Count(n => n.IsUp)} of {cluster.Nodes.Count} nodes are ready"];
        return IsReadOnly(cluster) ? new(Level.Critical, "The store has no quorum: nothing can change", ["pods run on", "what is shown is what was last known"])
            : losses.Count == 0 ? new(Level.Info, "No machine is to be seen", counts)
            : losses.Exists(l => l.IsFatal) ? new(Level.Critical, $"Must not be lost now: {losses.Where(l => l.IsFatal).Select(l => l.Domain.Name).Listed()}", counts)
            : losses.Exists(l => l.Down.Count > 0) ? new(Level.Warning, "The cluster outlives any one machine; not all workloads do", counts)
            : new(null, "Any one machine may be lost", counts);
    }

    private static Verdict Judge(ClusterModel cluster, Loss loss)
    {
        string?[] reasons =
        [
            loss.StopsStore ? "the store would lose its quorum" : null,
            loss.StopsApi ? "no API server would be left" : null,
            loss.StopsDns ? "cluster DNS would stop" : null,
            loss.Entrances.Count > 0 ? $"{loss.Entrances.SelectMany(e => e.Users).Listed()} would lose the API" : null,
            loss.Backends.Count > 0 ? $"this would fail: {loss.Backends.Select(b => b.Duty).Listed()}" : null,
            loss.Down.Count > loss.Stuck.Count ? $"{loss.Down.Except(loss.Stuck.Keys).Listed()} would be away" : null,
            .. loss.Stuck.GroupBy(s => s.Value, s => s.Key).Select(stuck => $"{stuck.Listed()} would stay away: {stuck.Key}"),
        ];
        return loss.Domain.Machines.All(name => cluster.Find<Node>(null, name)?.IsUp != true) && loss.VotersLost == 0 ? new(Level.Critical, "is away", [])
            : IsReadOnly(cluster) ? new(Level.Critical, "is needed", [])
            : loss.IsFatal ? new(Level.Critical, "must not be lost", [.. reasons.OfType<string>()])
            : loss.Down.Count > 0 ? new(Level.Warning, "its loss costs workloads", [.. reasons.OfType<string>()])
            : cluster.ControlPlane.Members.Any(m => !m.IsHealthy && loss.Domain.Machines.Contains(m.Machine)) ? new(Level.Warning, "a store member is away", [])
            : new(null, "may be lost", []);
    }

    private static PicturedMachine MachineOf(ClusterModel cluster, Loss loss)
    {
        var (name, plane) = (loss.Domain.Name, cluster.ControlPlane);
        var node = cluster.Find<Node>(null, name);
        var member = plane.Members.FirstOrDefault(m => m.Machine == name);
        string?[] duties =
        [
            member switch { null or { IsHealthy: false } => null, { IsLeader: true } => "leads the store", { IsLearner: true } => "learner", _ => "voter" },
            plane.ApiServers.Contains(name) ? "API server" : null,
            Leads("kube-controller-manager") ? "leads controllers" : null,
            Leads("kube-scheduler") ? "leads scheduling" : null,

            // A machine that has died cannot take its word back.
            plane.ApiServers.Contains(name) && plane.VirtualAddresses.Any(v => v.Machine == name && v.Address.IsHeld) ? "virtual address" : null,
        ];
        return new PicturedMachine(
            name, node is null ? "store only" : node.IsServer ? "server" : "worker", node?.Addresses.FirstOrDefault() ?? "", cluster.ServingOn[name].Count(), [.. duties.OfType<string>()],
            Judge(cluster, loss));

        bool Leads(string lease) => cluster.Find<Lease>(ClusterModel.System, lease)?.Spec?.HolderIdentity is { } holder && LeaderElectionOptions.HostOf(holder) == name;
    }

    private static PicturedWorkload WorkloadOf(ClusterModel cluster, Workload workload) => new(
        workload.ToString(), workload.Serving.Count, workload.Replicas, workload.Serving.Select(p => p.Spec?.NodeName).Order(StringComparer.Ordinal).Listed(),
        workload.Serving.Count == 0 ? new(Level.Critical, "is away", [])
        : workload.Serving.DistinctBy(p => p.Spec?.NodeName).Count() == 1 ? new(Level.Warning, "hangs on one machine", [])
        : cluster.Holding(workload.Serving) is { } domain ? new(Level.Warning, $"hangs on {domain}", [])
        : new(null, "outlives a machine", []));
}

/// <summary>What the page asks for, again and again.</summary>
/// <param name="Picture">The last that could be made; null before the first.</param>
/// <param name="Trouble">Why there is no newer one; null when it is new.</param>
/// <param name="Lab">What can be done to each machine now; null when this is no lab.</param>
public sealed record PageState(Picture? Picture, string? Trouble, IReadOnlyDictionary<string, IReadOnlyList<string>>? Lab = null);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true)]
[JsonSerializable(typeof(PageState))]
internal sealed partial class PageJson : JsonSerializerContext;
