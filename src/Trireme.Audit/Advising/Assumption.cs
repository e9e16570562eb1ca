namespace Trireme.Audit.Advising;

/// <summary>A figure that the advice rests on. The defaults are our estimates for ordinary machines, not statistics; docs/advise.md has the model.</summary>
/// <param name="Name">By which people set it.</param>
/// <param name="Default">Where they do not.</param>
/// <param name="Meaning">With its unit.</param>
public sealed record Assumption(string Name, double Default, string Meaning)
{
    public static Assumption Crashes { get; } = new("crashes", 2, "times a year that a machine crashes and comes back by itself");

    public static Assumption RebootMinutes { get; } = new("reboot-minutes", 5, "minutes that a start takes, planned or not");

    public static Assumption Reboots { get; } = new("reboots", 6, "planned reboots of a machine in a year, each after a drain");

    public static Assumption Breakdowns { get; } = new("breakdowns", 0.15, "times a year that a machine needs a person");

    public static Assumption RepairHours { get; } = new("repair-hours", 2, "hours of that person's work, a restore from a snapshot included");

    public static Assumption ResponseHours { get; } = new("response-hours", 12, "hours until the person begins, on average");

    public static Assumption ZoneOutages { get; } = new("zone-outages", 0.5, "times a year that a zone loses power or network");

    public static Assumption ZoneHours { get; } = new("zone-hours", 2, "hours until it is back");

    public static Assumption Mistakes { get; } = new("mistakes", 0.3, "times a year that a change stops all servers at once, for repair-hours");

    public static Assumption FailoverSeconds { get; } = new("failover-seconds", 3, "seconds without writes when one of several servers is lost");

    public static Assumption EndpointSeconds { get; } = new("endpoint-seconds", 25, "seconds in which requests still go to the replica on a lost machine");

    public static Assumption Tolerance { get; } = new("tolerance", 0.1, "outages a year that may last longer than you said");

    public static Assumption MachineCost { get; } = new("machine-cost", 600, "a year, for each machine that you do not have yet");

    public static Assumption WitnessCost { get; } = new("witness-cost", 60, "a year, for the small machine of a witness");

    public static Assumption ServerCost { get; } = new("server-cost", 250, "a year, for the memory, disk and care of each further server or witness");

    public static Assumption ControlPlaneShare { get; } = new("control-plane-share", 0.05, "what an hour without the control plane costs, as a share of one without workloads");

    /// <summary>Beyond it the model, which takes faults for rare, says nothing.</summary>
    public double Most => Default * (Name.EndsWith("-cost", StringComparison.Ordinal) ? 1e6 : 100);

    /// <summary>In the order in which they are shown.</summary>
    public static IReadOnlyList<Assumption> All { get; } =
    [
        Crashes, RebootMinutes, Reboots, Breakdowns, RepairHours, ResponseHours, ZoneOutages, ZoneHours, Mistakes, FailoverSeconds, EndpointSeconds, Tolerance, MachineCost, WitnessCost, ServerCost,
        ControlPlaneShare,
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
