using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using static Trireme.Scheduler.Tests.Objects;

namespace Trireme.Scheduler.Tests.Model;

internal sealed partial record Reference
{
    private const long Mebibyte = 1 << 20;

    /// <summary>The weighted sum of all scores, for each of the nodes that fit.</summary>
    /// <param name="pod">The pod.</param>
    /// <param name="fitting">The nodes.</param>
    /// <param name="kin">Selects the pods of its services and its owner; null when it has none.</param>
    public long[] Score(Pod pod, List<Node> fitting, LabelSelector? kin)
    {
        var taints = Share(fitting.ConvertAll(n => (long)(n.Spec!.Taints ?? []).Count(t => t.Effect == "PreferNoSchedule" && !Tolerates(pod, t))));
        var preferences = pod.Spec!.Affinity?.NodeAffinity?.PreferredDuringSchedulingIgnoredDuringExecution ?? [];
        var liking = Share(fitting.ConvertAll(n => (long)preferences.Where(p => Meets(n, p.Preference!)).Sum(p => p.Weight)));
        var (spread, company) = (Spread(pod, fitting, kin), Company(pod, fitting));
        return [.. fitting.Select((n, i) => (3 * (100 - taints[i])) + (2 * (liking[i] + spread[i] + company[i])) + LeastAllocated(pod, n) + Balanced(pod, n) + Images(pod, n))];
    }

    private static List<long> Share(List<long> raw) => raw.ConvertAll(r => r == 0 ? 0 : 100 * r / raw.Max());

    private long LeastAllocated(Pod pod, Node node)
    {
        var free = new[] { (Name: "cpu", Missing: 100), (Name: "memory", Missing: 200 * Mebibyte) }
            .Where(r => Room(node, r.Name) > 0)
            .Select(r => 100 * Math.Max(0, Room(node, r.Name) - PodsOn(node).Append(pod).Sum(p => Request(p, r.Name, r.Missing))) / Room(node, r.Name))
            .ToList();
        return free.Count == 0 ? 0 : free.Sum() / free.Count;
    }

    private long Balanced(Pod pod, Node node)
    {
        return Request(pod, "cpu") + Request(pod, "memory") == 0 ? 0 : 50 + ((50 + Balance(PodsOn(node).Append(pod)) - Balance(PodsOn(node))) / 2);

        long Balance(IEnumerable<Pod> pods)
        {
            string[] resources = ["cpu", "memory"];
            var used = resources.Where(r => Room(node, r) > 0).Select(r => Math.Min(1, (double)pods.Sum(p => Request(p, r)) / Room(node, r))).ToList();
            return (long)((1 - (used is [var one, var other] ? Math.Abs((one - other) / 2) : 0)) * 100);
        }
    }

    private long Images(Pod pod, Node node)
    {
        var names = AllContainers(pod).Select(c => c.Image!).Concat((pod.Spec!.Volumes ?? []).Select(v => v.Image!.Reference!))
            .Select(name => name.Split('/')[^1].Contains(':') ? name : $"{name}:latest").ToList();
        var sum = names.Sum(name => (long)((Find(node, name)?.SizeBytes ?? 0) * ((double)Nodes.Count(n => Find(n, name) is not null) / Nodes.Count)));
        var (least, most) = (23 * Mebibyte, 1000 * Mebibyte * names.Count);
        return 100 * (Math.Min(Math.Max(sum, least), most) - least) / (most - least);

        static ContainerImage? Find(Node node, string name) => node.Status!.Images?.Find(i => i.Names!.Contains(name));
    }

    private List<long> Spread(Pod pod, List<Node> fitting, LabelSelector? kin)
    {
        var own = pod.Spec!.TopologySpreadConstraints is { Count: > 0 };
        List<TopologySpreadConstraint> constraints = own ? Constraints(pod, "ScheduleAnyway")
            : kin is null ? []
            : [new() { TopologyKey = Hostname, MaxSkew = 3, LabelSelector = kin }, new() { TopologyKey = Zone, MaxSkew = 5, LabelSelector = kin }];
        var scored = fitting.FindAll(Counts);
        var raw = scored.ToDictionary(n => n, n => (long)Math.Round(constraints.Where(c => Label(n, c.TopologyKey) is not null).Sum(c => Crowding(c, n)), MidpointRounding.AwayFromZero));
        return fitting.ConvertAll(n => constraints.Count == 0 || !raw.TryGetValue(n, out var crowding) ? 0
            : raw.Values.Max() is > 0 and var most ? 100 * (most + raw.Values.Min() - crowding) / most
            : 100);

        bool Counts(Node node) => !own || HasKeys(node, constraints);

        double Crowding(TopologySpreadConstraint c, Node node)
        {
            var (domain, domains) = c.TopologyKey == Hostname
                ? ([node], scored.Count)
                : (Nodes.Where(n => Counts(n) && Honors(c, pod, n) && Label(n, c.TopologyKey) == Label(node, c.TopologyKey)).ToList(), scored.DistinctBy(n => Label(n, c.TopologyKey)).Count());
            return (domain.Sum(n => Peers(c, pod, n)) * Math.Log(domains + 2)) + (c.MaxSkew - 1);
        }
    }

    private List<long> Company(Pod pod, List<Node> fitting)
    {
        var raw = fitting.ConvertAll(node => Placed().Sum(o =>
            Wishes(pod).Where(w => Means(w.Term, pod, o.Pod) && AreNear(w.Term, node, o.Node)).Sum(w => w.Weight)
            + Wishes(o.Pod).Concat(Needs(o.Pod)).Where(w => Means(w.Term, o.Pod, pod) && AreNear(w.Term, node, o.Node)).Sum(w => w.Weight)));
        return raw.ConvertAll(r => raw.Max() == raw.Min() ? 0 : (long)(100 * ((double)(r - raw.Min()) / (raw.Max() - raw.Min()))));

        static IEnumerable<(PodAffinityTerm Term, int Weight)> Wishes(Pod pod) =>
        [
            .. (pod.Spec!.Affinity?.PodAffinity?.PreferredDuringSchedulingIgnoredDuringExecution ?? []).Select(w => (w.PodAffinityTerm!, w.Weight)),
            .. (pod.Spec.Affinity?.PodAntiAffinity?.PreferredDuringSchedulingIgnoredDuringExecution ?? []).Select(w => (w.PodAffinityTerm!, -w.Weight)),
        ];

        static IEnumerable<(PodAffinityTerm Term, int Weight)> Needs(Pod pod) =>
            (pod.Spec!.Affinity?.PodAffinity?.RequiredDuringSchedulingIgnoredDuringExecution ?? []).Select(t => (t, 1));
    }
}
