using Trireme.Component.Reachability;

namespace Trireme.Proxy.Detection;

/// <summary>Probes one peer and judges its answers. Times are milliseconds on the detector's clock.</summary>
/// <remarks>A round starts with one probe, and ends with any sign of life or after the timeout.</remarks>
internal sealed class PeerTracker(PeerStatus initial, IProbeNetwork network)
{
    public const int ProbeInterval = 200;
    public const int Timeout = 1000;

    private const int RetryAfter = 100;
    private const int SuspectAfter = 200;
    private const int HintAfter = 300;
    private const int HintInterval = 2000;
    private const int OpinionRetryInterval = 100;
    private const int KubeletOnlyInterval = 400;
    private const int SilentOpinionInterval = 1000;
    private const int CoverageInterval = 30_000;

    // Verdicts on paths outlast a restart of the peer's proxy, but not a rollback to a version that never replies.
    private const int PathVerdictLifetime = 30_000;

    // For a peer that cannot say whether its kubelet has updated its pods since a reboot.
    private const int PodUpdateTime = 10_000;

    // A proxy or kubelet that was silent so often in a row, while the other answered, is no longer relied on.
    private const int MaxMisses = 5;
    private const long LongAgo = int.MinValue;
    private const long Never = long.MaxValue;

    private int _proxyMisses = initial.AnswersProbes ? 0 : MaxMisses;
    private int _kubeletMisses = initial.IsCovered ? 0 : MaxMisses;
    private ulong _nonce;
    private long _probedAt = LongAgo;
    private long _askedAt = LongAgo;
    private long _coveredAt = LongAgo;
    private long _hintedAt = LongAgo;
    private long _returnedAt = LongAgo;
    private long _podsCurrentAt = Never;
    private int _holdDown = HoldDown.Min;
    private bool _kernelAccepted;
    private long _repliedAt;
    private bool _isPathHintDue;
    private int _podMtu;
    private bool _isFlapping;
    private RelaySearch? _relaySearch;
    private PathTracker[] _paths = initial.Peer.Networks.Count == 0 ? [] : TrackPaths(initial, [], network);
    private IReadOnlyList<PathStatus> _pathStatuses = initial.Paths;

    public Peer Peer { get; private set; } = initial.Peer;

    public Verdict Verdict { get; private set; } = initial.Verdict;

    public bool IsInRound { get; private set; }

    public PeerStatus Status =>
        new(Peer, Verdict, IsCovered, AnswersProbes)
        {
            Paths = _pathStatuses,
            Relay = _relaySearch?.Relay,
            IsFlapping = _isFlapping,
        };

    /// <summary>Whether more rounds are needed to judge a path.</summary>
    public bool IsCheckingPaths =>
        IsExpectedToAnswer && AnswersProbes && Array.Exists(_paths, path => path.IsAwaitingReply);

    private bool IsCovered => _kubeletMisses < MaxMisses;

    private bool AnswersProbes => _proxyMisses < MaxMisses;

    private bool IsExpectedToAnswer => IsCovered && Verdict != Verdict.Unreachable;

    public bool IsResponsive(long now) => IsExpectedToAnswer && !IsSilentFor(SuspectAfter, now);

    /// <summary>Whether this node can pass on other nodes' traffic to the peer.</summary>
    public bool CanRelayTo(long now) =>
        IsResponsive(now) && AnswersProbes && now - _repliedAt < Timeout && !Status.IsAvoided;

    /// <summary>A relay stays during the hold-down, so that a flapping link interrupts traffic less often.</summary>
    public void SeekRelay(ulong ownId, IEnumerable<Peer> healthy)
    {
        var isNeeded = Verdict == Verdict.Unreachable || _relaySearch?.Relay is not null;
        _relaySearch = isNeeded ? _relaySearch ?? new RelaySearch(ownId, Peer.Id, network) : null;
        _relaySearch?.Ask(healthy);
    }

    /// <summary>Takes a newer description of the same peer.</summary>
    public void Update(Peer peer)
    {
        Peer = peer;
        _paths = TrackPaths(Status, _paths, network);
        PublishPaths();
    }

    /// <summary>Probes are due at multiples of their interval, so that those to all peers share a wake-up.</summary>
    public bool IsProbeDue(long now)
    {
        var interval = AnswersProbes ? ProbeInterval : KubeletOnlyInterval;
        return now / interval != _probedAt / interval && now - _probedAt >= interval / 2;
    }

    /// <summary>Sends a probe, unless one is outstanding or recent. Returns whether that started a round.</summary>
    public bool Probe(long now)
    {
        if (IsInRound || !IsProbeDue(now))
        {
            return false;
        }

        ProbePaths(now);
        _isFlapping = HoldDown.IsFlapping(_holdDown, now - _returnedAt);
        (_probedAt, _kernelAccepted, IsInRound) = (now, false, IsExpectedToAnswer);
        SendProbe();
        if (!IsInRound || !AnswersProbes)
        {
            AskEvery(IsInRound ? OpinionRetryInterval : SilentOpinionInterval, now);
        }

        return IsInRound;
    }

    /// <summary>Retries the round's probe, or ends the round with a verdict.</summary>
    public void Step(long now)
    {
        if (IsSilentFor(Timeout, now))
        {
            TimeOut(now);
            return;
        }

        if (IsSilentFor(RetryAfter, now))
        {
            SendProbe();
        }

        if (IsSilentFor(SuspectAfter, now))
        {
            // A new connection each time: TCP would repeat a lost SYN only after the timeout.
            AskEvery(OpinionRetryInterval, now);
        }
    }

    /// <summary>Whether the other nodes should now be told to probe this peer.</summary>
    public bool TakeHint(long now)
    {
        // A hint goes to every node, so ordinary loss must not cause one. Only UDP has had enough retries by now.
        var isDue = AnswersProbes && IsSilentFor(HintAfter, now) && now - _hintedAt >= HintInterval;
        _hintedAt = isDue ? now : _hintedAt;
        return isDue;
    }

    /// <summary>Whether the other nodes should now be told to probe this peer's paths.</summary>
    public bool TakePathHint()
    {
        var isDue = _isPathHintDue;
        _isPathHintDue = false;
        return isDue;
    }

    public void OnReply(ProbePacket reply, long now)
    {
        if (reply.Kind == PacketKind.RelayOffer)
        {
            _relaySearch?.OnOffer(reply);
            return;
        }

        if (_nonce == 0 || reply.Nonce != _nonce)
        {
            foreach (var path in _paths)
            {
                path.OnReply(reply, now);
            }

            PublishPaths();
            return;
        }

        (_nonce, _proxyMisses, _repliedAt, _podMtu) = (0, 0, now, reply.PodMtu);
        _podsCurrentAt = reply.Kind == PacketKind.Reply ? now : Never;
        OnAlive(now);

        // A firewall may have closed the kubelet's port since. A frozen proxy would then look like a dead node.
        if (now - _coveredAt >= CoverageInterval && AskEvery(SilentOpinionInterval, now))
        {
            _kubeletMisses = Math.Min(_kubeletMisses + 1, MaxMisses);
        }
    }

    public void OnOpinion(Opinion opinion, long now)
    {
        switch (opinion)
        {
            case Opinion.KernelAccepted:
                _kernelAccepted = true;
                break;
            case Opinion.LocalError:
                IsInRound = false;
                break;
            case Opinion.ProbePortClosed:
                // ICMP is rate-limited, so it cannot stand in for a kubelet that stays silent.
                _kubeletMisses = Math.Min(_kubeletMisses + (IsInRound ? 1 : 0), MaxMisses);
                _proxyMisses = MaxMisses;
                OnAlive(now);
                break;
            case Opinion.KubeletAnswered or Opinion.KubeletRefused:
                (_kubeletMisses, _coveredAt) = (0, now);
                _proxyMisses = Math.Min(_proxyMisses + (IsInRound ? 1 : 0), MaxMisses);
                if (opinion == Opinion.KubeletAnswered && !AnswersProbes)
                {
                    _podsCurrentAt = Math.Min(_podsCurrentAt, now + PodUpdateTime);
                }

                OnAlive(now);
                break;
        }
    }

    private static PathTracker[] TrackPaths(PeerStatus status, PathTracker[] known, IProbeNetwork network) =>
        [
            .. status.Peer.OtherNetworks.Select(other =>
                Array.Find(known, path => path.Destination == other)
                ?? new PathTracker(other, status.Paths.FirstOrDefault(path => path.Network == other), network)
            ),
        ];

    private void ProbePaths(long now)
    {
        var wasLastProbeAnswered = _nonce == 0;
        foreach (var path in _paths)
        {
            if (wasLastProbeAnswered)
            {
                _isPathHintDue |= path.Probe(Peer, _podMtu, now);
            }
            else if (!AnswersProbes && now - _repliedAt >= PathVerdictLifetime)
            {
                path.Withdraw(now);
            }
        }

        PublishPaths();
    }

    private void PublishPaths()
    {
        // This runs for every probe, so it allocates only after a change.
        var (count, isSame) = (0, true);
        foreach (var path in _paths)
        {
            isSame &= path.Status is null || path.Status == _pathStatuses.ElementAtOrDefault(count++);
        }

        if (!isSame || count != _pathStatuses.Count)
        {
            _pathStatuses = [.. _paths.Select(path => path.Status).OfType<PathStatus>()];
        }
    }

    private bool IsSilentFor(int duration, long now) => IsInRound && now - _probedAt >= duration;

    private void TimeOut(long now)
    {
        IsInRound = false;
        if (_kernelAccepted && !AnswersProbes)
        {
            // Only the kubelet is known to hang. Its backlog will fill up, so later silence proves nothing either.
            _kubeletMisses = MaxMisses;
            return;
        }

        _holdDown = HoldDown.AfterFailure(_holdDown, now - _returnedAt);
        (Verdict, _podsCurrentAt) = (Verdict.Unreachable, Never);
    }

    private void OnAlive(long now)
    {
        IsInRound = false;
        if (Verdict == Verdict.Unreachable)
        {
            (Verdict, _returnedAt) = (Verdict.Recovering, now);
        }
        else if (now - _returnedAt >= _holdDown && now >= _podsCurrentAt)
        {
            (Verdict, _relaySearch) = (Verdict.Reachable, null);
        }
    }

    private void SendProbe()
    {
        // The nonce stays until it is answered, so a slow reply still counts and a replayed one does not.
        _nonce = _nonce == 0 ? network.NewNonce() : _nonce;
        network.Send(Peer, new ProbePacket(PacketKind.Probe, Peer.Id, _nonce));
    }

    private bool AskEvery(int interval, long now)
    {
        if (now - _askedAt < interval)
        {
            return false;
        }

        _askedAt = now;
        network.AskSecondOpinion(Peer);
        return true;
    }
}
