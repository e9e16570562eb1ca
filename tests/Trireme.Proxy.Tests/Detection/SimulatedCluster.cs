using System.Net;
using Trireme.Component.Reachability;
using Trireme.Proxy.Detection;

namespace Trireme.Proxy.Tests.Detection;

internal enum Daemon
{
    Running,
    Stopped,
    Frozen,
    Firewalled,
}

/// <summary>Real detectors on a seeded model of the network. Times are simulated milliseconds.</summary>
internal sealed class SimulatedCluster
{
    private readonly Random _random;
    private readonly Dictionary<ulong, Machine> _byId;
    private readonly Queue<(Machine From, Machine To, ProbePacket Packet, int Due)> _packets = new();
    private readonly Queue<(Machine Asker, Peer Subject, Opinion Opinion)> _opinions = new();
    private int _now;

    public SimulatedCluster(int size, int seed = 1, bool haveMet = true, bool hasPaths = false)
    {
        _random = new Random(seed);
        var peers = Enumerable
            .Range(0, size)
            .Select(i => new Peer($"node-{seed}-{i}", IPAddress.Loopback, hasPaths ? NetworksOf(i) : []))
            .ToList();
        var saved = peers.ConvertAll(peer => new PeerStatus(peer, Verdict.Reachable, haveMet, haveMet));
        Machines = peers.ConvertAll(peer => new Machine(this, peer, saved));
        _byId = Machines.ToDictionary(machine => machine.Peer.Id);
        foreach (var machine in Machines.Where(_ => hasPaths))
        {
            machine.Detector.SetPeers(peers.Select(peer => peer with { LocalGateways = [machine.Gateway] }));
        }
    }

    public List<Machine> Machines { get; }

    public double Loss { get; set; }

    /// <summary>How long a datagram takes in each direction.</summary>
    public int Delay { get; set; }

    public int UnreachableVerdicts { get; private set; }

    public int PathVerdicts { get; private set; }

    public Machine this[int index] => Machines[index];

    public void Run(int milliseconds)
    {
        for (var end = _now + milliseconds; _now < end; _now += FailureDetector.StepInterval)
        {
            while (_opinions.TryDequeue(out var answer))
            {
                answer.Asker.Detector.Receive(answer.Subject, answer.Opinion);
            }

            foreach (var machine in Machines.Where(machine => machine.Proxy is Daemon.Running or Daemon.Firewalled))
            {
                machine.StepUnlessIdle();
            }

            while (_packets.TryPeek(out var sent) && sent.Due <= _now)
            {
                _packets.Dequeue();
                if (sent.To.Detector.Receive(sent.Packet) is { } reply)
                {
                    sent.To.Send(sent.From.Peer, reply);
                }
            }
        }
    }

    private static IPNetwork[] NetworksOf(int index) =>
        [IPNetwork.Parse($"10.201.{index}.0/24"), IPNetwork.Parse($"fd00::1:{index}/128")];

    private bool Passes() => Loss == 0 || _random.NextDouble() >= Loss;

    private bool PassesBothWays() => Passes() && Passes();

    internal sealed class Machine : IProbeNetwork
    {
        private const int Backlog = 20;
        private const int IcmpInterval = 1000;

        private readonly SimulatedCluster _cluster;
        private int _unaccepted;
        private int _nextIcmp;
        private int _sleptThrough;

        public Machine(SimulatedCluster cluster, Peer peer, IEnumerable<PeerStatus> saved)
        {
            (_cluster, Peer) = (cluster, peer);
            Detector = Start(saved);
        }

        public Peer Peer { get; }

        public FailureDetector Detector { get; private set; }

        public Daemon Proxy { get; set; }

        public Daemon Kubelet { get; set; }

        /// <summary>Only machines on the same side of a partition reach each other.</summary>
        public int Side { get; set; }

        /// <summary>Datagrams and connections.</summary>
        public int Sent { get; set; }

        public int Steps { get; set; }

        public IPAddress Gateway => Peer.AddressIn(Peer.Networks[0]);

        public bool HasBridge { get; set; } = true;

        /// <summary>The machine loses the packets from and to these addresses.</summary>
        public HashSet<IPAddress?> Blocked { get; } = [];

        public int PodMtu { get; set; }

        public bool Forwards { get; set; } = true;

        /// <summary>Whether the machine loses a packet that it sends to another.</summary>
        public Func<Machine, ProbePacket, bool> Loses { get; set; } = (_, _) => false;

        public Machine? CutFrom { get; set; }

        /// <summary>As <see cref="DetectorThread"/> does.</summary>
        public void StepUnlessIdle()
        {
            if (_sleptThrough < Detector.IdleSteps)
            {
                _sleptThrough++;
                return;
            }

            Detector.Skip(_sleptThrough);
            Detector.Step();
            (_sleptThrough, Steps) = (0, Steps + 1);

            // Large views are too slow to build in every step. Without one, no step is idle.
            _ = _cluster.Machines.Count <= 150 ? Detector.View : null;
        }

        public void PowerOff() => (Side, Proxy, Kubelet) = (-1, Daemon.Stopped, Daemon.Stopped);

        public void RestartProxy() => Detector = Start(SavedPeers.Parse(SavedPeers.Format(Detector.View.Peers)));

        public Verdict VerdictOn(Machine other) =>
            Detector.View.Peers.First(status => status.Peer.Id == other.Peer.Id).Verdict;

        public void Send(Peer peer, ProbePacket packet)
        {
            Sent++;
            var to = _cluster._byId[peer.Id];
            if (Reaches(to) && !Loses(to, packet) && to.Proxy == Daemon.Running && _cluster.Passes())
            {
                _cluster._packets.Enqueue((this, to, packet, _cluster._now + _cluster.Delay));
            }
        }

        public bool TrySend(IPAddress? source, IPAddress target, ProbePacket packet)
        {
            if (source is not null && !HasBridge)
            {
                return false;
            }

            var to = _cluster._byId[packet.Subject];
            var exists = to.HasBridge || !target.Equals(to.Gateway);
            if (exists && !Blocked.Overlaps([source, target]) && !to.Blocked.Overlaps([source, target]))
            {
                Send(to.Peer, packet);
            }

            return true;
        }

        public void SendToPod(IPAddress? source, IPAddress target, ProbePacket packet)
        {
            var to = _cluster._byId[packet.Subject];
            var leaves = Forwards || source is not null || PodMtu == 0;
            if (leaves && to is { Forwards: true, PodMtu: > 0 })
            {
                TrySend(HasBridge ? Gateway : null, to.Gateway, packet);
            }
        }

        public void AskSecondOpinion(Peer peer)
        {
            Sent++;
            var to = _cluster._byId[peer.Id];
            if (Reaches(to))
            {
                foreach (var opinion in to.Answer())
                {
                    _cluster._opinions.Enqueue((this, peer, opinion));
                }
            }
        }

        public ulong NewNonce() => (ulong)_cluster._random.NextInt64();

        private bool Reaches(Machine to) => to.Side == Side && CutFrom != to && to.CutFrom != this;

        private IEnumerable<Opinion> Answer()
        {
            if (Proxy == Daemon.Stopped && _cluster._now >= _nextIcmp && _cluster.PassesBothWays())
            {
                _nextIcmp = _cluster._now + IcmpInterval;
                yield return Opinion.ProbePortClosed;
            }

            _unaccepted = Kubelet == Daemon.Frozen ? _unaccepted + 1 : 0;
            if (Kubelet != Daemon.Firewalled && _unaccepted <= Backlog && _cluster.PassesBothWays())
            {
                yield return Kubelet == Daemon.Stopped ? Opinion.KubeletRefused : Opinion.KernelAccepted;
                if (Kubelet == Daemon.Running && _cluster.PassesBothWays())
                {
                    yield return Opinion.KubeletAnswered;
                }
            }
        }

        private FailureDetector Start(IEnumerable<PeerStatus> saved)
        {
            var detector = new FailureDetector(Peer.Name, saved, this) { AreOwnEndpointsCurrent = true };
            detector.VerdictChanged += (_, verdict) =>
                _cluster.UnreachableVerdicts += verdict == Verdict.Unreachable ? 1 : 0;
            detector.PathVerdictChanged += (_, path) =>
                _cluster.PathVerdicts += path.Verdict == Verdict.Unreachable ? 1 : 0;
            return detector;
        }
    }
}
