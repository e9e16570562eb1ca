using System.Text.Json;
using System.Text.Json.Serialization;

namespace Trireme.Audit.Advising;

/// <summary>One shape, weighed. Costs are for a year.</summary>
/// <param name="Shape">Which.</param>
/// <param name="ControlPlane">Its outages.</param>
/// <param name="Workloads">Those of a workload with two replicas, or one on a single machine.</param>
/// <param name="ExtraCost">Beyond one server on the machines that there are.</param>
/// <param name="OutageCost">Of the hours that are expected.</param>
/// <param name="MeetsNeeds">Whether outages that are too long are rare enough.</param>
public sealed record Choice(Shape Shape, Downtime ControlPlane, Downtime Workloads, double ExtraCost, double OutageCost, bool MeetsNeeds)
{
    /// <summary>Both costs.</summary>
    public double TotalCost => ExtraCost + OutageCost;

    internal double LongOutages => ControlPlane.LongOutages + Workloads.LongOutages;
}

/// <summary>Downtime by StorageClass. <c>Replicated</c> is null with fewer than three nodes and no witness.</summary>
public sealed record VolumeDowntime(Downtime Local, Downtime? Replicated);

/// <summary>An <see cref="Assumption"/> as it was used, and where its value is from.</summary>
public sealed record UsedAssumption(string Name, double Value, string Source, string Meaning);

/// <summary>Whether high availability is worth its price. The JSON of <c>trireme advise -o json</c>; fields are only ever added.</summary>
/// <param name="Recommended">The cheapest of those that meet the needs, or come closest.</param>
/// <param name="Verdict">Why, in sentences; the first is the answer.</param>
/// <param name="Choices">All that were weighed.</param>
/// <param name="Assumptions">What it rests on.</param>
public sealed record Advice(Shape Recommended, IReadOnlyList<string> Verdict, IReadOnlyList<Choice> Choices, IReadOnlyList<UsedAssumption> Assumptions)
{
    private const double BorderlineMargin = 0.25;

    /// <summary>For a single replica with a volume, in the recommended topology.</summary>
    public VolumeDowntime? Volumes { get; init; }

    /// <summary>Weighs one server, two with a witness, three and five: in one zone, and over those that there are.</summary>
    public static Advice For(Situation situation)
    {
        var shapes = from zones in new[] { 1, situation.Zones }
                     from servers in new[] { 1, 2, 3, 5 }
                     select new Shape(servers, servers == 2, Math.Min(zones, servers == 1 ? Math.Min(situation.Machines, 3) : Math.Max(servers, 3)));
        var choices = shapes.Distinct().Select(shape => Weigh(shape, situation)).ToList();
        var best = Choose(choices, situation[Assumption.Tolerance]);
        var verdict = Explain(best, choices, situation).ToList();
        verdict.InsertRange(1, Borderline(best, choices, situation[Assumption.Tolerance]));
        var model = new AvailabilityModel(best.Shape, situation);
        var volumes = new VolumeDowntime(model.OnLocalVolume(), model.OnReplicatedVolume());
        if (volumes.Replicated is { } replicated)
        {
            verdict.Add($"A single replica with a volume is down {volumes.Local.Hours:0.0#} h a year on 'local' storage, and {replicated.Hours:0.0#} h on 'replicated', "
                + "which can lose one of its copies.");
        }

        return new Advice(
            best.Shape, verdict, choices,
            [.. Assumption.All.Select(a => new UsedAssumption(a.Name, situation[a], situation.Given.GetValueOrDefault(a).Source ?? "default", a.Meaning))])
        {
            Volumes = volumes,
        };
    }

    /// <summary>Indented.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, AdviceJson.Default.Advice);

    /// <summary>Formats outages per year with enough digits to tell topologies apart.</summary>
    public static string FormatRate(double rate) => rate < 0.001 ? "<0.001" : $"{rate:0.000}";

    private static Choice Choose(List<Choice> choices, double tolerance)
    {
        var qualified = choices.FindAll(c => Math.Max(c.ControlPlane.LongOutages, c.Workloads.LongOutages) <= tolerance);
        var closest = choices.Min(c => c.LongOutages) + tolerance;
        return (qualified.Count > 0 ? qualified : choices.FindAll(c => c.LongOutages <= closest)).MinBy(c => c.TotalCost)!;
    }

    // The failure rates are estimates, so a result that flips with a small change of the threshold is not firm.
    private static IEnumerable<string> Borderline(Choice best, List<Choice> choices, double tolerance) =>
        from nearby in new[] { tolerance * (1 + BorderlineMargin), tolerance * (1 - BorderlineMargin) }
        let other = Choose(choices, nearby)
        where other != best
        select $"This is borderline: at a tolerance of {nearby:0.#####} long outages a year instead of {tolerance:0.#####}, "
            + $"the advice is {other.Shape.Name}.";

    private static string Compare(string part, Downtime single, Downtime best)
    {
        var (before, after) = (FormatRate(single.LongOutages), FormatRate(best.LongOutages));
        return before == after
            ? $"{part} outages over your limit: {after} a year, the same as with one server."
            : $"{part} outages over your limit: {after} a year, compared with {before} for one server.";
    }

    private static Choice Weigh(Shape shape, Situation situation)
    {
        var model = new AvailabilityModel(shape, situation);
        var (plane, workloads) = (model.ControlPlane(), model.Workload());
        var extra = (Math.Max(shape.Servers - situation.Machines, 0) * situation[Assumption.MachineCost]) + ((shape.Voters - 1) * situation[Assumption.ServerCost])
            + (shape.HasWitness ? situation[Assumption.WitnessCost] : 0);
        var lost = (workloads.Hours + (plane.Hours * situation[Assumption.ControlPlaneShare])) * situation.HourCost;
        return new Choice(shape, plane, workloads, extra, lost, Math.Max(plane.LongOutages, workloads.LongOutages) <= situation[Assumption.Tolerance]);
    }

    private static IEnumerable<string> Explain(Choice best, List<Choice> choices, Situation situation)
    {
        var single = choices.Where(c => c.Shape.Servers == 1).MinBy(c => c.TotalCost)!;
        if (best.Shape.Servers == 1)
        {
            var next = choices.Where(c => c.Shape.Servers > 1).MinBy(c => c.TotalCost)!;
            yield return best.MeetsNeeds ? "One server with snapshots is enough." : "More servers would not help: use one server with snapshots.";
            yield return $"Pods keep running while it is down. The next best topology ({next.Shape.Name}) costs {next.ExtraCost:N0} a year more, "
                + $"and saves {best.OutageCost - next.OutageCost:N0} a year in downtime.";
            if (situation.Machines > 1)
            {
                yield return $"This assumes that workloads have two replicas {(best.Shape.Zones > 1 ? "in different zones" : "on different machines")} and do not need the API to serve requests.";
            }

            yield return "Store snapshots on another machine. If the server's disk fails, changes since the last snapshot are lost.";
        }
        else
        {
            yield return $"Use {best.Shape.Name}.";
            var baseline = single.Shape.Zones > 1 ? $"one server with nodes in {single.Shape.Zones} zones" : "one server";
            yield return $"That costs {best.ExtraCost:N0} a year more than {baseline}, and saves {single.OutageCost - best.OutageCost:N0} a year in downtime.";
            yield return Compare("Control plane", single.ControlPlane, best.ControlPlane);
            yield return Compare("Workload", single.Workloads, best.Workloads);
            if (single.TotalCost < best.TotalCost)
            {
                yield return "One server is cheaper overall, if you can accept its long outages.";
            }
        }

        if (!best.MeetsNeeds)
        {
            var cause = situation.WorkloadOutage.TotalSeconds < situation[Assumption.EndpointSeconds] || situation.ControlPlaneOutage.TotalSeconds < situation[Assumption.FailoverSeconds]
                ? "failover takes longer than you allow"
                : situation.Zones < 3 ? "etcd needs three zones to survive a zone outage" : "machines fail faster than they are repaired";
            yield return $"No topology meets your limits: {cause}.";
        }
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(Advice))]
internal sealed partial class AdviceJson : JsonSerializerContext;
