using System.Net;
using CsCheck;
using Trireme.Proxy.LoadBalancing;

namespace Trireme.Proxy.Tests.LoadBalancing;

/// <summary>Machines on a link whose time is made up, so that bounds on it can be asserted.</summary>
public class AddressElectionTests
{
    private static readonly IPAddress s_address = IPAddress.Parse("192.0.2.10");

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(9)]
    public void Each_holder_that_dies_is_replaced_within_two_seconds_and_one_that_comes_back_moves_nothing(int machines)
    {
        var link = new SimulatedLink(machines);
        for (var holder = 0; holder < machines - 1; holder++)
        {
            link.Run(5);
            var before = Assert.Single(link.Holders);
            link.Halted.Add(before);
            link.Run(2);
            Assert.Equal(Assert.Single(link.Holders), link.Announced);
        }

        var last = link.Announced;
        link.Halted.ToList().ForEach(link.Restart);
        link.Run(10, () => Assert.Equal([last], link.Holders));
    }

    [Fact]
    public void A_holder_that_cannot_serve_any_more_hands_over_without_the_wait()
    {
        var link = new SimulatedLink(3);
        link.Run(5);
        link.Rank(0, null);
        link.Run(0.3);

        Assert.Equal([1], link.Holders);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(2, 0)]
    public void After_a_cut_the_address_stays_on_the_side_that_had_company(int cutOff, int keeper)
    {
        var link = new SimulatedLink(3);
        link.Run(5);
        link.Sides[cutOff] = 1;
        link.Run(10);
        Assert.Equal(2, link.Holders.Count);

        link.Sides[cutOff] = 0;
        link.Run(5, () => Assert.Contains(keeper, link.Holders));
        Assert.Equal([keeper], link.Holders);
        Assert.Equal(keeper, link.Announced);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void A_holder_that_is_heard_and_hears_nothing_loses_the_address_for_good(int machines)
    {
        var link = new SimulatedLink(machines);
        link.Run(10);
        link.Deaf = 0;
        link.Run(7);
        Assert.Equal([0, 1], link.Holders);
        Assert.Equal(1, link.Announced);

        link.Run(10);
        link.Deaf = null;
        link.Run(10, () => Assert.Contains(1, link.Holders));
        Assert.Equal([1], link.Holders);
    }

    [Fact]
    public void A_holder_that_IP_does_not_reach_loses_the_address_for_good()
    {
        var link = new SimulatedLink(3);
        link.Run(10);
        link.Isolate(0, true);
        link.Run(4);
        link.Run(10, () => Assert.Equal([1], link.Holders));
        Assert.Equal(1, link.Announced);

        link.Isolate(0, false);
        link.Run(10, () => Assert.Equal([1], link.Holders));
    }

    [Fact]
    public void Machines_that_are_all_isolated_move_nothing_also_when_the_holder_is_the_last_to_recover()
    {
        var link = new SimulatedLink(2);
        link.Run(10);
        foreach (var (machine, isIsolated, seconds) in new[] { (0, true, 2), (1, true, 20), (1, false, 2.5), (0, false, 10) })
        {
            link.Isolate(machine, isIsolated);
            link.Run(seconds, () => Assert.Equal([0], link.Holders));
        }
    }

    [Fact]
    public void A_holder_that_has_had_nobody_to_hear_keeps_the_address_when_another_can_serve()
    {
        var link = new SimulatedLink(2);
        link.Rank(1, null);
        link.Run(30);
        link.Rank(1, 0);

        link.Run(30, () => Assert.Equal([0], link.Holders));
    }

    [Fact]
    public void Machines_that_are_halted_together_go_on_as_they_were()
    {
        var link = new SimulatedLink(3);
        link.Run(5);
        link.Halted.UnionWith([0, 1, 2]);
        link.Run(30);
        link.Halted.RemoveWhere(machine => machine > 0);
        link.Run(0.5);
        link.Halted.Clear();

        link.Run(5, () => Assert.Equal([0], link.Holders));
    }

    [Fact]
    public void Whatever_has_happened_a_link_that_is_whole_has_one_holder_and_he_had_the_last_word() =>
        Gen.Select(Gen.Int[0, 8], Gen.Int[0, 4], Gen.Double[0, 2.5]).List[1, 30].Sample(events =>
        {
            var link = new SimulatedLink(5);
            foreach (var (what, machine, seconds) in events)
            {
                Action[] faults =
                [
                    () => link.Halted.Add(machine), () => link.Halted.Remove(machine), () => link.Restart(machine), () => link.Rank(machine, null),
                    () => link.Rank(machine, machine / 2), () => link.Sides[machine] = 1, () => link.Sides[machine] = 0,
                    () => link.Isolate(machine, true), () => link.Isolate(machine, false),
                ];
                faults[what]();
                link.Run(seconds);
            }

            link.Halted.Clear();
            Array.Clear(link.Sides);
            link.Rank(4, 4);
            Enumerable.Range(0, 5).ToList().ForEach(machine => link.Isolate(machine, false));
            link.Run(4);
            var holder = Assert.Single(link.Holders);
            link.Run(10, () => Assert.Equal([holder], link.Holders));
            Assert.Equal(holder, link.Announced);
        }, iter: 200);

    [Fact]
    public void A_beat_reads_back_however_many_addresses_it_has_and_what_is_cut_short_is_none()
    {
        List<Claim> claims = [.. Enumerable.Range(0, 130).Select(i => new Claim(IPAddress.Parse(i % 2 == 0 ? $"192.0.2.{i}" : $"2001:db8::{i}"), (uint)i, (Stance)(i % 3)))];
        var frames = new Beat(0x02_00_00_00_00_07, WasAlone: true, claims) { IsIsolated = true }.ToFrames().ToList();

        Assert.Equal(claims, frames.SelectMany(frame => Beat.Read(frame)!.Claims));
        Assert.All(frames, frame => Assert.Equal((0x02_00_00_00_00_07UL, true, true), (Beat.Read(frame)!.Sender, Beat.Read(frame)!.WasAlone, Beat.Read(frame)!.IsIsolated)));
        Assert.All(Enumerable.Range(0, frames[0].Length), length => Assert.Null(Beat.Read(frames[0].AsSpan(0, length))));
    }

    private sealed class SimulatedLink
    {
        private readonly (AddressElection Election, TimeSpan Start, Queue<Beat> Arrived)[] _machines;
        private TimeSpan _now;

        public SimulatedLink(int machines)
        {
            (_machines, Sides) = (new (AddressElection, TimeSpan, Queue<Beat>)[machines], new int[machines]);
            Enumerable.Range(0, machines).ToList().ForEach(Restart);
        }

        public HashSet<int> Halted { get; } = [];

        /// <summary>Machines hear those of their own side.</summary>
        public int[] Sides { get; }

        public int? Deaf { get; set; }

        /// <summary>Who told the link last.</summary>
        public int Announced { get; private set; } = -1;

        public List<int> Holders => [.. Running.Where(m => _machines[m].Election.Holds(s_address))];

        private IEnumerable<int> Running => Enumerable.Range(0, _machines.Length).Where(m => !Halted.Contains(m));

        public void Restart(int machine)
        {
            _machines[machine] = (new AddressElection((ulong)machine + 1), _now, []);
            Halted.Remove(machine);
            Rank(machine, Math.Min(machine, Offer.LastRank));
        }

        public void Rank(int machine, int? rank) => _machines[machine].Election.Follow([new Offer(s_address, rank)], _now - _machines[machine].Start);

        public void Isolate(int machine, bool isIsolated) => _machines[machine].Election.IsIsolated = isIsolated;

        public void Run(double seconds, Action? always = null)
        {
            for (var end = _now + TimeSpan.FromSeconds(seconds); _now < end; _now += AddressElection.Period)
            {
                // Beats cross each other: they arrive with the next step.
                var sent = Running.Select(machine => (From: machine, Beat: Step(machine))).Where(s => s.Beat is not null).ToList();
                foreach (var (from, beat) in sent)
                {
                    _machines.Where((_, to) => to != from && to != Deaf && Sides[to] == Sides[from]).ToList().ForEach(to => to.Arrived.Enqueue(beat!));
                }

                always?.Invoke();
            }
        }

        private Beat? Step(int machine)
        {
            var (election, start, arrived) = _machines[machine];
            while (arrived.TryDequeue(out var beat))
            {
                election.Hear(beat, _now - start);
            }

            return election.Step(_now - start, _ => Announced = machine);
        }
    }
}
