using System.Numerics;
using Trireme.Audit.Model;

namespace Trireme.Audit.Advising;

/// <summary>A way to build a control plane.</summary>
/// <param name="Servers">Machines with a vote and an API server.</param>
/// <param name="HasWitness">Whether a further one has a vote alone.</param>
/// <param name="Zones">Over how many they are dealt in turn.</param>
public sealed record Shape(int Servers, bool HasWitness, int Zones)
{
    /// <summary>For people.</summary>
    public string Name => (Servers == 1 ? "one server" : HasWitness ? "two servers and a witness" : Servers == 3 ? "three servers" : "five servers") + (Zones > 1 ? $", {Zones} zones" : "");

    internal int Voters => Servers + (HasWitness ? 1 : 0);
}

/// <summary>What is to be expected of the control plane, or of a workload, in a year.</summary>
/// <param name="Hours">In which it is away.</param>
/// <param name="LongOutages">That last longer than they may.</param>
public sealed record Downtime(double Hours, double LongOutages)
{
    /// <summary>The share of the time in which it works.</summary>
    public double Availability => Math.Max(1 - (Hours / AvailabilityModel.HoursOfYear), 0);
}

/// <summary>Faults come independently of each other. Every combination of them is weighed by its probability (docs/guides/advise.md).</summary>
internal sealed class AvailabilityModel
{
    public const double HoursOfYear = 8766;

    /// <summary>How long a person takes to come, in averages, and how often: by day, over night, over a weekend.</summary>
    private static readonly (double Chance, double Factor)[] s_responses = [(0.3, 0.1), (0.45, 0.6), (0.25, 2.8)];

    private const double Negligible = 1e-13;

    private readonly Situation _situation;
    private readonly List<Fault> _faults = [];

    // Sets of machines are bits: servers first, then the witness, then two workers.
    private readonly uint _voters;
    private readonly uint _replicas;
    private readonly uint[] _nodes;

    public AvailabilityModel(Shape shape, Situation situation)
    {
        _situation = situation;
        _voters = (1u << shape.Voters) - 1;

        // Two replicas, on workers as far as there are any, and in different zones.
        var workers = Math.Clamp(situation.Machines - shape.Servers, 0, 2);
        _replicas = (((1u << workers) - 1) << shape.Voters) | ((1u << Math.Min(2 - workers, shape.Servers)) - 1);
        _nodes = [.. Enumerable.Range(0, shape.Servers).Concat(Enumerable.Range(shape.Voters, workers)).Select(machine => 1u << machine)];
        var zones = new uint[shape.Zones];
        for (var machine = 0; machine < shape.Voters + workers; machine++)
        {
            zones[(machine < shape.Voters ? machine : machine - shape.Voters + 1) % shape.Zones] |= 1u << machine;
            _faults.Add(new(1u << machine, situation[Assumption.Crashes], [(1, situation[Assumption.RebootMinutes] / 60)]));
            _faults.Add(new(
                1u << machine, situation[Assumption.Breakdowns], [.. s_responses.Select(r => (r.Chance, (r.Factor * situation[Assumption.ResponseHours]) + situation[Assumption.RepairHours]))]));
        }

        _faults.AddRange(zones.Select(machines => new Fault(machines, situation[Assumption.ZoneOutages], [(1, situation[Assumption.ZoneHours])])));
    }

    public Downtime ControlPlane()
    {
        var faults = Weigh(HasQuorum, _voters, _situation[Assumption.FailoverSeconds], _situation.ControlPlaneOutage);
        return faults with { Hours = faults.Hours + (_situation[Assumption.Mistakes] * _situation[Assumption.RepairHours]) };
    }

    public Downtime Workload() => Weigh(Serves, _replicas, _situation[Assumption.EndpointSeconds], _situation.WorkloadOutage);

    /// <summary>One replica whose data is on its node's disk.</summary>
    public Downtime OnLocalVolume() => Weigh(down => (down & _nodes[^1]) == 0, _nodes[^1], 0, _situation.WorkloadOutage);

    /// <summary>One replica whose data has copies on three nodes, or on two beside a witness; otherwise null.</summary>
    public Downtime? OnReplicatedVolume()
    {
        if (_nodes.Length < 3)
        {
            // Ceph's monitors are where etcd's voters are, so a quorum always includes a node with a copy.
            var hasWitness = _nodes.Length == 2 && BitOperations.PopCount(_voters) == 3;
            return hasWitness ? Weigh(HasQuorum, _nodes[^1], StorageModel.FailoverTime.TotalSeconds, _situation.WorkloadOutage, canMove: true) : null;
        }

        // Volumes need two copies. Only moving the pod needs the control plane.
        var (copies, home) = (_nodes[0] | _nodes[1] | _nodes[2], _nodes[^1]);
        bool Works(uint down) => BitOperations.PopCount(copies & ~down) >= 2 && ((down & home) == 0 || HasQuorum(down));
        return Weigh(Works, home, StorageModel.FailoverTime.TotalSeconds, _situation.WorkloadOutage, canMove: true);
    }

    // Without peer probes, only the control plane takes a dead replica out of its Service.
    private bool Serves(uint down) => _situation[Assumption.PeerProbes] > 0 || HasQuorum(down) ? (_replicas & ~down) != 0 : (_replicas & down) == 0;

    private bool HasQuorum(uint down) => BitOperations.PopCount(_voters & ~down) * 2 > BitOperations.PopCount(_voters);

    private Downtime Weigh(Func<uint, bool> works, uint machines, double gapSeconds, TimeSpan limit, bool canMove = false)
    {
        var (hours, longOutages) = (0.0, 0.0);
        if (BitOperations.PopCount(machines) == 1)
        {
            Interrupt(_situation[Assumption.Reboots], canMove ? gapSeconds / 3600 : _situation[Assumption.RebootMinutes] / 60);
        }

        Visit(0, [], 1);
        return new Downtime(Math.Min(hours, HoursOfYear), longOutages);

        void Interrupt(double times, double length) => (hours, longOutages) = (hours + (times * length), longOutages + (length > limit.TotalHours ? times : 0));

        void Visit(int next, Fault[] present, double probability)
        {
            if (probability < Negligible)
            {
                return;
            }

            if (next < _faults.Count)
            {
                Visit(next + 1, present, probability * (1 - _faults[next].Share));
                Visit(next + 1, [.. present, _faults[next]], probability * _faults[next].Share);
                return;
            }

            var down = Taken(present);
            if (!works(down))
            {
                hours += probability * HoursOfYear;
                return;
            }

            foreach (var fault in _faults.Where(f => (f.Machines & ~down) != 0))
            {
                if (works(down | fault.Machines))
                {
                    Interrupt((fault.Machines & machines & ~down) == 0 ? 0 : probability * fault.Rate, gapSeconds / 3600);
                }
                else
                {
                    // It is too long if each earlier fault whose end would end it is still there by then; their age is any.
                    longOutages += present.Where(f => works(Taken(present.Except([f])) | fault.Machines))
                        .Aggregate(probability * fault.Rate * fault.Lengths.Where(l => l.Hours > limit.TotalHours).Sum(l => l.Chance), (rate, f) => rate * f.Beyond(limit.TotalHours) / f.Beyond(0));
                }
            }
        }
    }

    private static uint Taken(IEnumerable<Fault> faults) => faults.Aggregate(0u, (down, fault) => down | fault.Machines);

    /// <param name="Machines">Which it takes.</param>
    /// <param name="Rate">Times in a year without it.</param>
    /// <param name="Lengths">For how long.</param>
    private sealed record Fault(uint Machines, double Rate, (double Chance, double Hours)[] Lengths)
    {
        public double Share => Rate * Beyond(0) / (HoursOfYear + (Rate * Beyond(0)));

        /// <summary>The hours that it lasts longer than so many, on average.</summary>
        public double Beyond(double hours) => Lengths.Sum(l => l.Chance * Math.Max(l.Hours - hours, 0));
    }
}
