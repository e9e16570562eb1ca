using Trireme.Component.Reachability;

namespace Trireme.Proxy.Detection;

/// <summary>Chooses which peers to probe and whom to tell. Pure, and for one thread.</summary>
/// <remarks>
/// Its clock advances by <see cref="StepInterval"/> with each step, however late that comes. Time in which this node
/// stalled therefore never counts against a peer. See docs/decisions/failure-detector.md.
/// </remarks>
internal sealed class FailureDetector
{
    /// <summary>Milliseconds between calls of <see cref="Step"/>, except for <see cref="IdleSteps"/>.</summary>
    public const int StepInterval = 50;

    /// <summary>A node monitors its successors on the ring up to this many responsive ones.</summary>
    public const int Successors = 5;

    public const int MaxMonitored = 64;

    // These bound the work that hints can cause, genuine or not.
    private const int MaxRounds = 64;
    private const int QueuedProbesPerStep = 16;

    // More lost peers than this are a partition or an outage, which no relay mends.
    private const int MaxRelayed = 8;

    private readonly ulong _ownId;
    private readonly IProbeNetwork _network;
    private readonly HashSet<PeerTracker> _rounds = [];
    private readonly Queue<PeerTracker> _queue = new();
    private readonly HashSet<PeerTracker> _queued = [];
    private readonly Queue<PeerTracker> _avoided = new();
    private readonly HashSet<PeerTracker> _inAvoided = [];
    private Dictionary<ulong, PeerTracker> _byId = [];
    private PeerTracker[] _ring = [];
    private DetectorView? _view;
    private int _monitored;
    private int _sweep;
    private long _now;

    public FailureDetector(string ownName, IEnumerable<PeerStatus> saved, IProbeNetwork network)
    {
        (_ownId, _network) = (Peer.IdOf(ownName), network);
        SetRing(saved.Select(status => new PeerTracker(status, network)));
    }

    public event Action<Peer, Verdict>? VerdictChanged;

    public event Action<Peer, PathStatus>? PathVerdictChanged;

    /// <summary>Whether the endpoints that the API lists for this node are known to exist.</summary>
    public bool AreOwnEndpointsCurrent { get; set; }

    /// <summary>The same instance until something changes.</summary>
    public DetectorView View => _view ??= new([.. _ring.Select(tracker => tracker.Status)], [.. Reported()]);

    /// <summary>The detector's clock, in milliseconds.</summary>
    public long Now => _now;

    /// <summary>How many of the next steps have nothing to do, unless a datagram arrives.</summary>
    public int IdleSteps
    {
        get
        {
            var isBusy = _view is null || _queue.Count > 0 || IsAwaitingReply;
            for (var i = 0; i < _monitored && !isBusy; i++)
            {
                isBusy = _ring[i].IsProbeDue(LastStepBeforeProbes);
            }

            return isBusy ? 0 : (int)(LastStepBeforeProbes - _now) / StepInterval;
        }
    }

    /// <summary>Whether a peer or path that is expected to answer has not yet.</summary>
    public bool IsAwaitingReply => _rounds.Any(tracker => tracker.IsInRound || tracker.IsCheckingPaths);

    private long LastStepBeforeProbes =>
        _now - (_now % PeerTracker.ProbeInterval) + PeerTracker.ProbeInterval - StepInterval;

    /// <summary>Counts steps that were slept through. It skips no probe, and no time that a peer has to answer.</summary>
    public void Skip(int steps)
    {
        if (!IsAwaitingReply)
        {
            _now = Math.Clamp(_now + ((long)steps * StepInterval), _now, LastStepBeforeProbes);
        }
    }

    /// <summary>Replaces the peers. What is known about one stays unless its address has changed.</summary>
    public void SetPeers(IEnumerable<Peer> peers) => SetRing(peers.Select(TrackerFor));

    public void Step()
    {
        _now += StepInterval;
        ContinueRounds();
        var isCutOff = ProbeSuccessors();
        if (_now % PeerTracker.ProbeInterval == 0 && _ring.Length > 0)
        {
            // A node that is cut off gets no hints, and has to find out by itself.
            Sweep(isCutOff ? QueuedProbesPerStep : 1);
            RecheckAvoided();
        }

        if (_now % RelaySearch.Interval == 0 && _inAvoided.Count > 0)
        {
            SeekRelays();
        }

        for (var i = 0; i < QueuedProbesPerStep && _rounds.Count < MaxRounds && _queue.TryDequeue(out var next); i++)
        {
            _queued.Remove(next);
            Probe(next);
        }
    }

    /// <summary>Handles a datagram from anyone, and returns the reply if one is due.</summary>
    public ProbePacket? Receive(ProbePacket packet)
    {
        if (packet.Kind == PacketKind.Probe && packet.Subject == _ownId)
        {
            return packet with
            {
                Kind = AreOwnEndpointsCurrent ? PacketKind.Reply : PacketKind.StartingReply,
                PodMtu = _network.PodMtu,
            };
        }

        if (!_byId.TryGetValue(packet.Subject, out var tracker))
        {
            return null;
        }

        if (packet.Kind == PacketKind.Hint)
        {
            Enqueue(tracker);
        }
        else if (packet.Kind == PacketKind.RelayRequest)
        {
            Enqueue(tracker);
            return tracker.CanRelayTo(_now) ? packet with { Kind = PacketKind.RelayOffer } : null;
        }
        else if (packet.Kind is PacketKind.Reply or PacketKind.StartingReply or PacketKind.RelayOffer)
        {
            var before = tracker.Status;
            tracker.OnReply(packet, _now);
            NoteChange(tracker, before);
        }

        return null;
    }

    public void Receive(Peer peer, Opinion opinion)
    {
        if (Find(peer) is { } tracker)
        {
            var before = tracker.Status;
            tracker.OnOpinion(opinion, _now);
            NoteChange(tracker, before);
        }
    }

    private PeerTracker? Find(Peer peer) =>
        _byId.TryGetValue(peer.Id, out var tracker) && tracker.Peer.Address.Equals(peer.Address) ? tracker : null;

    private PeerTracker TrackerFor(Peer peer)
    {
        var tracker = Find(peer)
            ?? new(new PeerStatus(peer, Verdict.Reachable, IsCovered: false, AnswersProbes: false), _network);
        tracker.Update(peer);
        return tracker;
    }

    private void SetRing(IEnumerable<PeerTracker> trackers)
    {
        _ring = [.. trackers.DistinctBy(Distance).Where(tracker => Distance(tracker) > 0).OrderBy(Distance)];
        _byId = _ring.ToDictionary(tracker => tracker.Peer.Id);
        (_view, _monitored) = (null, Math.Min(_monitored, _ring.Length));
        _rounds.RemoveWhere(tracker => Find(tracker.Peer) != tracker);
        var waiting = _queued.ToHashSet();
        _queue.Clear();
        _queued.Clear();
        _avoided.Clear();
        _inAvoided.Clear();
        foreach (var tracker in _ring)
        {
            RememberIfAvoided(tracker);
            if (tracker.Status is not { IsCovered: true, Verdict: Verdict.Reachable } || waiting.Contains(tracker))
            {
                Enqueue(tracker);
            }
        }
    }

    private ulong Distance(PeerTracker tracker) => unchecked(tracker.Peer.Id - _ownId);

    private bool IsMonitored(PeerTracker tracker) =>
        _monitored > 0 && Distance(tracker) <= Distance(_ring[_monitored - 1]);

    private IEnumerable<string> Reported() =>
        _ring
            .Take(_monitored)
            .Where(tracker => tracker.Verdict == Verdict.Unreachable)
            .Select(tracker => tracker.Peer.Name)
            .Order(StringComparer.Ordinal);

    private void ContinueRounds()
    {
        foreach (var tracker in _rounds)
        {
            var before = tracker.Status;
            tracker.Step(_now);
            if (!tracker.IsInRound)
            {
                NoteChange(tracker, before);
            }
            else if (IsMonitored(tracker) && tracker.TakeHint(_now))
            {
                SendHints(tracker);
            }
        }

        _rounds.RemoveWhere(tracker => !tracker.IsInRound && !tracker.IsCheckingPaths);
        foreach (var tracker in _rounds.Where(tracker => !tracker.IsInRound).ToArray())
        {
            Probe(tracker);
        }
    }

    /// <summary>Returns whether most of the largest possible set of monitored peers is unreachable.</summary>
    private bool ProbeSuccessors()
    {
        var (count, responsive, unreachable) = (0, 0, 0);
        while (responsive < Successors && count < Math.Min(_ring.Length, MaxMonitored))
        {
            var tracker = _ring[count++];
            Probe(tracker);
            responsive += tracker.IsResponsive(_now) ? 1 : 0;
            unreachable += tracker.Verdict == Verdict.Unreachable ? 1 : 0;
        }

        _monitored = count;
        _view = _view?.Reported.Count == unreachable ? _view : null;
        return unreachable > MaxMonitored / 2;
    }

    private void Sweep(int count)
    {
        for (var i = 0; i < count; i++)
        {
            _sweep = (_sweep + 1) % _ring.Length;
            Enqueue(_ring[_sweep]);
        }
    }

    private void RecheckAvoided()
    {
        for (var left = Math.Min(_avoided.Count, Successors); left > 0; left--)
        {
            var tracker = _avoided.Dequeue();
            _inAvoided.Remove(tracker);
            Enqueue(tracker);
            RememberIfAvoided(tracker);
        }
    }

    private void SeekRelays()
    {
        var lost = _inAvoided.Where(tracker => tracker.Verdict != Verdict.Reachable).ToList();
        var healthy = _ring
            .Where(tracker => !_inAvoided.Contains(tracker) && tracker.Status.AnswersProbes)
            .Select(tracker => tracker.Peer);
        foreach (var tracker in lost)
        {
            var before = tracker.Status;
            tracker.SeekRelay(_ownId, lost.Count <= MaxRelayed ? healthy : []);
            NoteChange(tracker, before);
        }
    }

    private void RememberIfAvoided(PeerTracker tracker)
    {
        if (tracker.Status.IsAvoided && _inAvoided.Add(tracker))
        {
            _avoided.Enqueue(tracker);
        }
    }

    private void Enqueue(PeerTracker tracker)
    {
        if (!tracker.IsInRound && _queued.Add(tracker))
        {
            _queue.Enqueue(tracker);
        }
    }

    private void Probe(PeerTracker tracker)
    {
        var before = tracker.Status;
        if (tracker.Probe(_now))
        {
            _rounds.Add(tracker);
        }

        NoteChange(tracker, before);
        if (tracker.TakePathHint() && IsMonitored(tracker))
        {
            SendHints(tracker);

            // The fault may be at this end, and then no hints come about the other peers.
            Sweep(_ring.Length);
        }
    }

    private void NotePathChanges(PeerTracker tracker, PeerStatus before)
    {
        RememberIfAvoided(tracker);
        foreach (var path in tracker.Status.Paths.Where(path => path.Verdict != before.PathVerdict(path.Network)))
        {
            PathVerdictChanged?.Invoke(tracker.Peer, path);
        }
    }

    private void NoteChange(PeerTracker tracker, PeerStatus before)
    {
        if (tracker.Status == before)
        {
            return;
        }

        _view = null;
        if (!ReferenceEquals(tracker.Status.Paths, before.Paths))
        {
            NotePathChanges(tracker, before);
        }

        if (tracker.Verdict != before.Verdict)
        {
            RememberIfAvoided(tracker);
            VerdictChanged?.Invoke(tracker.Peer, tracker.Verdict);
            if (tracker.Verdict == Verdict.Unreachable && IsMonitored(tracker))
            {
                // The first hint may have been lost, or held back by its rate limit.
                SendHints(tracker);
            }
        }
    }

    private void SendHints(PeerTracker subject)
    {
        var hint = new ProbePacket(PacketKind.Hint, subject.Peer.Id, 0);
        foreach (var tracker in _ring)
        {
            if (tracker.IsResponsive(_now))
            {
                _network.Send(tracker.Peer, hint);
            }
        }
    }
}
