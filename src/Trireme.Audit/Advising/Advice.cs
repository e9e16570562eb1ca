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

/// <summary>An <see cref="Assumption"/> as it was used, and where its value is from.</summary>
public sealed record UsedAssumption(string Name, double Value, string Source, string Meaning);

/// <summary>Whether high availability is worth its price. The JSON of <c>trireme advise -o json</c>; fields are only ever added.</summary>
/// <param name="Recommended">The cheapest of those that meet the needs, or come closest.</param>
/// <param name="Verdict">Why, in sentences; the first is the answer.</param>
/// <param name="Choices">All that were weighed.</param>
/// <param name="Assumptions">What it rests on.</param>
public sealed record Advice(Shape Recommended, IReadOnlyList<string> Verdict, IReadOnlyList<Choice> Choices, IReadOnlyList<UsedAssumption> Assumptions)
{
    /// <summary>Weighs one server, two with a witness, three and five: in one zone, and over those that there are.</summary>
    public static Advice For(Situation situation)
    {
        var shapes = from zones in new[] { 1, situation.Zones }
                     from servers in new[] { 1, 2, 3, 5 }
                     select new Shape(servers, servers == 2, Math.Min(zones, servers == 1 ? Math.Min(situation.Machines, 3) : Math.Max(servers, 3)));
        var choices = shapes.Distinct().Select(shape => Weigh(shape, situation)).ToList();
        var closest = choices.Min(c => c.LongOutages) + situation[Assumption.Tolerance];
        var best = choices.Where(c => choices.Exists(any => any.MeetsNeeds) ? c.MeetsNeeds : c.LongOutages <= closest).MinBy(c => c.TotalCost)!;
        return new Advice(
            best.Shape, [.. Explain(best, choices, situation)], choices,
            [.. Assumption.All.Select(a => new UsedAssumption(a.Name, situation[a], situation.Given.GetValueOrDefault(a).Source ?? "default", a.Meaning))]);
    }

    /// <summary>Indented.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, AdviceJson.Default.Advice);

    /// <summary>A number of times in a year, as people say it.</summary>
    public static string HowOften(double rate) => rate switch
    {
        < 0.005 => "hardly ever",
        < 0.67 => $"every {1 / rate:0} years",
        < 1.5 => "once a year",
        _ => $"{rate:0} times a year",
    };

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
            yield return best.MeetsNeeds ? "One server with snapshots is enough." : "More servers would not help: take one, with snapshots.";
            yield return $"Pods run on without it. The next best ({next.Shape.Name}) costs {next.ExtraCost:N0} a year, and saves {best.OutageCost - next.OutageCost:N0}.";
            if (situation.Machines > 1)
            {
                yield return $"That holds for workloads with two replicas {(best.Shape.Zones > 1 ? "in different zones" : "on different machines")}, which do not need the API to serve.";
            }

            yield return "Keep the snapshots on another machine: what was changed since the last one is lost with the server's disk.";
        }
        else
        {
            yield return $"Take {best.Shape.Name}.";
            yield return $"That costs {best.ExtraCost:N0} a year more than one server, and saves {single.OutageCost - best.OutageCost:N0} in outages."
                + (single.MeetsNeeds ? "" : $" With one server an outage would last too long {HowOften(Math.Max(single.ControlPlane.LongOutages, single.Workloads.LongOutages))}.");
        }

        if (!best.MeetsNeeds)
        {
            var cause = situation.WorkloadOutage.TotalSeconds < situation[Assumption.EndpointSeconds] || situation.ControlPlaneOutage.TotalSeconds < situation[Assumption.FailoverSeconds]
                ? "a fail-over takes longer than you allow"
                : situation.Zones < 3 ? "a quorum outlives a zone only where there are three" : "machines fail faster than they are repaired";
            yield return $"No shape meets your limits: {cause}.";
        }
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(Advice))]
internal sealed partial class AdviceJson : JsonSerializerContext;
