using Trireme.Audit.Advising;

namespace Trireme.Audit.Tests;

public sealed class AdviceTests
{
    private const double Year = AvailabilityModel.HoursOfYear;

    private static readonly Dictionary<Assumption, (double, string)> s_withoutProbes = new() { [Assumption.PeerProbes] = (0, ""), [Assumption.EndpointSeconds] = (25, "") };

    [Theory]
    [InlineData(3, 1, 24, 4, 100, "One server with snapshots is enough.")]
    [InlineData(1, 1, 24, 24, 10, "One server with snapshots is enough.")]
    [InlineData(1, 1, 24, 24, 5000, "Use two servers and a witness.")]
    [InlineData(6, 3, 0.1, 0.1, 100, "Use three servers, 3 zones.")]
    [InlineData(6, 2, 0.1, 0.1, 100, "No topology meets your limits: etcd needs three zones to survive a zone outage.")]
    [InlineData(6, 3, 1, 0.001, 100, "No topology meets your limits: failover takes longer than you allow.")]
    [InlineData(6, 2, 1, 5.0 / 60, 100, "Control plane outages over your limit: 0.500 a year, compared with 0.650 for one server.")]
    [InlineData(6, 2, 1, 5.0 / 60, 100, "Workload outages over your limit: 0.500 a year, the same as with one server.")]
    [InlineData(6, 2, 1, 5.0 / 60, 100, "One server is cheaper overall, if you can accept its long outages.")]
    public void It_says_plainly_what_is_enough(int machines, int zones, double planeHours, double workloadHours, double hourCost, string sentence) =>
        Assert.Contains(sentence, Advice.For(new(machines, zones, TimeSpan.FromHours(planeHours), TimeSpan.FromHours(workloadHours), hourCost) { Given = s_withoutProbes }).Verdict);

    [Theory]
    [InlineData(3, 1, 24, 14_400, "One server with snapshots is enough.")]
    [InlineData(6, 2, 48, 5, "One server with snapshots is enough.")]
    [InlineData(6, 3, 0.1, 5, "Use three servers, 3 zones.")]
    [InlineData(6, 3, 1, 1, "No topology meets your limits: failover takes longer than you allow.")]
    public void By_default_traffic_fails_over_in_seconds_without_a_control_plane(int machines, int zones, double planeHours, int workloadSeconds, string sentence) =>
        Assert.Contains(sentence, Advice.For(new(machines, zones, TimeSpan.FromHours(planeHours), TimeSpan.FromSeconds(workloadSeconds), 100)).Verdict);

    [Fact]
    public void A_replicated_volume_needs_three_nodes_and_then_outlasts_their_repairs()
    {
        var two = Advice.For(new(2, 1, TimeSpan.FromHours(24), TimeSpan.FromHours(24), 10)).Volumes!;
        var six = Advice.For(new(6, 3, TimeSpan.FromHours(0.1), TimeSpan.FromHours(0.1), 100)).Volumes!;

        // Crashes and reboots (8 x 5 min), breakdowns (0.15 x 14 h) and zone outages (0.5 x 2 h), or 45 s for each.
        Assert.Null(two.Replicated);
        Assert.Equal(3.77, six.Local.Hours, 0.02);
        Assert.Equal(0.11, six.Replicated!.Hours, 0.02);
    }

    [Fact]
    public void Two_nodes_and_a_witness_can_have_a_replicated_volume()
    {
        var situation = new Situation(2, 3, TimeSpan.FromHours(0.1), TimeSpan.FromHours(0.1), 100);
        var shape = new Shape(2, HasWitness: true, 3);

        Assert.Equal(0.11, new AvailabilityModel(shape, situation).OnReplicatedVolume()!.Hours, 0.02);
    }

    // One server has 0.105 long outages a year.
    [Theory]
    [InlineData(0.1, 100, 2, true)]
    [InlineData(0.11, 100, 1, true)]
    [InlineData(0.05, 100, 2, false)]
    [InlineData(0.2, 100, 1, false)]
    [InlineData(0.1, 5000, 2, false)]
    public void A_result_that_depends_on_the_exact_tolerance_is_borderline(double tolerance, double hourCost, int servers, bool isBorderline)
    {
        var given = new Dictionary<Assumption, (double, string)> { [Assumption.Tolerance] = (tolerance, "") };
        var advice = Advice.For(new(1, 1, TimeSpan.FromHours(24), TimeSpan.FromHours(4), hourCost) { Given = given });

        Assert.Equal(servers, advice.Recommended.Servers);
        Assert.Equal(isBorderline, advice.Verdict[1].StartsWith("This is borderline", StringComparison.Ordinal));
    }

    /// <summary>The machines of a case are written by their zones: V has a vote, R a replica, B both. With breakdowns so frequent that they meet, and with the usual ones.</summary>
    [Theory]
    [InlineData(1, 1, "B", 0.15)]
    [InlineData(1, 3, "VRR", 0.15)]
    [InlineData(1, 2, "B R", 0.15)]
    [InlineData(3, 3, "BBV", 0.15)]
    [InlineData(3, 5, "VVR VR", 0.15)]
    [InlineData(2, 2, "B B V", 12)]
    [InlineData(3, 9, "V VR VR", 12)]
    [InlineData(5, 5, "BV BV V", 20)]
    [InlineData(1, 2, "B R", 12, true)]
    public void The_figures_are_those_of_a_simulation(int servers, int machines, string layout, double breakdowns, bool probes = false)
    {
        var given = new Dictionary<Assumption, (double, string)>(probes ? [] : s_withoutProbes) { [Assumption.Breakdowns] = (breakdowns, ""), [Assumption.Reboots] = (0, ""), [Assumption.Mistakes] = (0, "") };
        var situation = new Situation(machines, layout.Split(' ').Length, TimeSpan.FromHours(1), TimeSpan.FromHours(1), 0) { Given = given };
        var model = new AvailabilityModel(new Shape(servers, servers == 2, situation.Zones), situation);

        foreach (var (computed, simulated) in new[] { model.ControlPlane(), model.Workload() }.Zip(Simulate(layout, situation, years: 30_000)))
        {
            Assert.InRange(computed.Hours / simulated.Hours, 0.95, 1.05);
            Assert.InRange(computed.LongOutages / simulated.LongOutages, 0.95, 1.05);
        }
    }

    // Faults are drawn one by one, and a clock runs while something is away.
    private static IEnumerable<Downtime> Simulate(string layout, Situation s, int years)
    {
        var machines = layout.Split(' ').SelectMany((zone, index) => zone.Select(role => (Zone: index, Role: role))).Index().ToList();
        var (voters, replicas) = (machines.Where(m => m.Item.Role != 'R').Select(m => m.Index).ToArray(), machines.Where(m => m.Item.Role != 'V').Select(m => m.Index).ToArray());
        List<(int[] Hits, double Rate, double Hours, double Response)> faults =
        [
            .. machines.Select(m => (new[] { m.Index }, s[Assumption.Crashes], s[Assumption.RebootMinutes] / 60, 0.0)),
            .. machines.Select(m => (new[] { m.Index }, s[Assumption.Breakdowns], s[Assumption.RepairHours], s[Assumption.ResponseHours])),
            .. machines.GroupBy(m => m.Item.Zone, m => m.Index).Select(zone => (zone.ToArray(), s[Assumption.ZoneOutages], s[Assumption.ZoneHours], 0.0)),
        ];
        var (random, troubles) = (new Random(1), new int[machines.Count]);
        var hasProbes = s[Assumption.PeerProbes] > 0;
        Clock[] clocks = [new(s[Assumption.FailoverSeconds]), new(s[Assumption.EndpointSeconds])];
        var events = new PriorityQueue<(int Fault, int Change), double>(faults.Select((f, i) => ((i, 1), Wait(f.Rate))));
        while (events.TryDequeue(out var next, out var now) && now < years * Year)
        {
            var fault = faults[next.Fault];
            Array.ForEach(fault.Hits, m => troubles[m] += next.Change);
            events.Enqueue((next.Fault, -next.Change), now + (next.Change > 0 ? fault.Hours + (fault.Response * (random.NextDouble() switch { < 0.3 => 0.1, < 0.75 => 0.6, _ => 2.8 })) : Wait(fault.Rate)));
            var (voting, serving) = (voters.Count(m => troubles[m] == 0), replicas.Count(m => troubles[m] == 0));
            clocks[0].See(now, voting, voting > voters.Length / 2);
            clocks[1].See(now, serving, serving == replicas.Length || (serving > 0 && (hasProbes || voting > voters.Length / 2)));
        }

        return clocks.Select(c => new Downtime(c.Hours / years, (double)c.Long / years));

        double Wait(double rate) => -Math.Log(1 - random.NextDouble()) * Year / rate;
    }

    private sealed class Clock(double gapSeconds)
    {
        private double? _since;
        private int _up;

        public double Hours { get; private set; }

        public int Long { get; private set; }

        public void See(double now, int up, bool works)
        {
            Hours += !works ? 0 : now - _since ?? (up < _up ? gapSeconds / 3600 : 0);
            Long += works && now - _since > 1 ? 1 : 0;
            (_since, _up) = (works ? null : _since ?? now, up);
        }
    }
}
