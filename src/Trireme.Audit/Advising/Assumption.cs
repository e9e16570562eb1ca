using Trireme.Api.Pods;

namespace Trireme.Audit.Advising;

/// <summary>A figure that the advice rests on. The defaults are our estimates for ordinary machines, not statistics; docs/guides/advise.md has the model.</summary>
/// <param name="Name">By which people set it.</param>
/// <param name="Default">Where they do not.</param>
/// <param name="Meaning">With its unit.</param>
public sealed record Assumption(string Name, double Default, string Meaning)
{
    public static Assumption Crashes { get; } = new("crashes", 2, "crashes per machine and year that end with an automatic reboot");

    public static Assumption RebootMinutes { get; } = new("reboot-minutes", 5, "minutes per reboot, planned or not");

    public static Assumption Reboots { get; } = new("reboots", 6, "planned reboots per machine and year, each after a drain");

    public static Assumption Breakdowns { get; } = new("breakdowns", 0.15, "failures per machine and year that need manual repair");

    public static Assumption RepairHours { get; } = new("repair-hours", 2, "hours per repair, including a snapshot restore");

    public static Assumption ResponseHours { get; } = new("response-hours", 12, "average hours until a repair starts");

    public static Assumption ZoneOutages { get; } = new("zone-outages", 0.5, "power or network outages per zone and year");

    public static Assumption ZoneHours { get; } = new("zone-hours", 2, "hours per zone outage");

    public static Assumption Mistakes { get; } = new("mistakes", 0.3, "operator errors per year that stop all servers for repair-hours");

    public static Assumption FailoverSeconds { get; } = new("failover-seconds", 3, "seconds without writes when one of several servers is lost");

    public static Assumption EndpointSeconds { get; } = new("endpoint-seconds", FailoverTimings.Traffic.TotalSeconds, "seconds until a replica on a failed node stops receiving requests");

    public static Assumption PeerProbes { get; } = new("peer-probes", 1, "1 if traffic avoids failed nodes without a control plane, else 0");

    public static Assumption Tolerance { get; } = new("tolerance", 0.1, "acceptable number of outages per year that exceed your limits");

    public static Assumption MachineCost { get; } = new("machine-cost", 600, "yearly cost of each additional machine");

    public static Assumption WitnessCost { get; } = new("witness-cost", 60, "yearly cost of a witness machine");

    public static Assumption ServerCost { get; } = new("server-cost", 250, "yearly cost of running each additional server or witness");

    public static Assumption ControlPlaneShare { get; } = new("control-plane-share", 0.05, "cost of control plane downtime, as a fraction of --hour-cost");

    /// <summary>Beyond it the model, which takes faults for rare, says nothing.</summary>
    public double Most => Name switch
    {
        "endpoint-seconds" => 2500,
        "peer-probes" => 1,
        _ => Default * (Name.EndsWith("-cost", StringComparison.Ordinal) ? 1e6 : 100),
    };

    /// <summary>In the order in which they are shown.</summary>
    public static IReadOnlyList<Assumption> All { get; } =
    [
        Crashes, RebootMinutes, Reboots, Breakdowns, RepairHours, ResponseHours, ZoneOutages, ZoneHours, Mistakes, FailoverSeconds, EndpointSeconds, Tolerance, MachineCost, WitnessCost, ServerCost,
        ControlPlaneShare, PeerProbes,
    ];
}

/// <summary>What somebody has and needs.</summary>
/// <param name="Machines">That can run pods; at least 1.</param>
/// <param name="Zones">Places that fail apart and could hold machines; at least 1.</param>
/// <param name="ControlPlaneOutage">How long one outage of the control plane may last.</param>
/// <param name="WorkloadOutage">The same of workloads.</param>
/// <param name="HourCost">Of an hour without workloads, in the currency of the assumptions.</param>
public sealed record Situation(int Machines, int Zones, TimeSpan ControlPlaneOutage, TimeSpan WorkloadOutage, double HourCost)
{
    /// <summary>Figures in place of the defaults, each with where it is from.</summary>
    public IReadOnlyDictionary<Assumption, (double Value, string Source)> Given { get; init; } = new Dictionary<Assumption, (double, string)>();

    internal double this[Assumption assumption] => Given.TryGetValue(assumption, out var given) ? given.Value : assumption.Default;
}
