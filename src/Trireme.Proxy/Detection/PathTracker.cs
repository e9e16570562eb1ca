using System.Net;
using System.Net.Sockets;
using System.Numerics;
using Trireme.Component.Reachability;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Detection;

/// <summary>Probes a peer's proxy over the route to one of its networks. Times are on the detector's clock.</summary>
/// <remarks>Silence counts only while the same proxy answers at its first address, so it is the path's fault.</remarks>
internal sealed class PathTracker(IPNetwork destination, PathStatus? saved, IProbeNetwork network)
{
    private const int ProbeInterval = 600;
    private const int HintAfterMisses = 2;
    private const int MaxMisses = 5;
    private const int FullSizeInterval = 4 * ProbeInterval;

    // Half a minute, in which a new node gets its routes and tunnels.
    private const int NeverAnsweredAfterProbes = 50;

    // Of the last 32 probes.
    private const int LossyFrom = 8;
    private const int LossyUntil = 2;

    // A verdict then takes about as many lost probes as one on a node.
    private const int CopiesPerRetry = 4;

    private readonly IPAddress _target = Peer.AddressIn(destination);
    private readonly PathDelay _delay = new();
    private IPAddress? _source = saved?.Source;
    private IPAddress? _pod;
    private ulong _nonce;
    private int _misses;
    private int _holdDown = HoldDown.Min;
    private long _probedAt = int.MinValue;
    private long _firstProbedAt;
    private long _returnedAt = int.MinValue;
    private long _fullSizeAt = int.MinValue;
    private bool _isFullSize;
    private (int Own, int Peer) _podMtus;
    private ControlProbes? _controls;
    private PathHealth _cause;
    private uint _lossHistory;
    private bool _isLossy;
    private int _unanswered;

    // Null until the path has answered. Silence proves nothing before that.
    private Verdict? _verdict = saved?.Verdict;

    public IPNetwork Destination => destination;

    /// <summary>Null while nothing is known. The same instance until something changes.</summary>
    public PathStatus? Status { get; private set; } = saved;

    public bool IsAwaitingReply => _nonce != 0 && _verdict is Verdict.Reachable or Verdict.Recovering;

    private bool EndsInPod => _podMtus.Peer > 0;

    /// <summary>Call once after each round that the peer's proxy answered. Returns whether a hint is due.</summary>
    public bool Probe(Peer peer, int peerPodMtu, long now)
    {
        if (!Peer.IsHost(destination) && _podMtus != (network.PodMtu, peerPodMtu))
        {
            // The outstanding probe may have been for a probe pod that is gone.
            (_podMtus, _nonce, _controls, _unanswered) = ((network.PodMtu, peerPodMtu), 0, null, 0);
            _cause = PathHealth.Unknown;
            if (_podMtus.Own > 0 && _source is null)
            {
                // Answers to the node's address do not show that pod addresses ever passed.
                (_source, _verdict) = (peer.SourceFor(destination), null);
            }
        }

        _misses = IsAwaitingReply ? _misses + 1 : 0;
        _lossHistory |= _misses > 0 ? 1u : 0;
        var isDue = IsAwaitingReply || now - _probedAt >= ProbeInterval;
        if (_misses == MaxMisses)
        {
            _holdDown = HoldDown.AfterFailure(_holdDown, now - _returnedAt);
            _verdict = Verdict.Unreachable;
        }

        if (isDue && _nonce != 0 && _verdict == Verdict.Unreachable)
        {
            _cause = _controls?.Cause ?? PathHealth.Broken;
        }

        if (isDue && _misses < MaxMisses)
        {
            SendProbes(peer, now);
        }

        UpdateStatus(now);
        return _misses is HintAfterMisses or MaxMisses;
    }

    public void OnReply(ProbePacket reply, long now)
    {
        if (_nonce != 0 && reply.Nonce == _nonce)
        {
            (_nonce, _controls, _unanswered) = (0, null, 0);
            _isLossy = BitOperations.PopCount(_lossHistory) >= (_isLossy ? LossyUntil + 1 : LossyFrom);
            _lossHistory <<= 1;
            _delay.Record(now - _firstProbedAt);
            _returnedAt = _verdict == Verdict.Unreachable ? now : _returnedAt;
            _verdict = now - _returnedAt >= _holdDown ? Verdict.Reachable : Verdict.Recovering;
            UpdateStatus(now);
        }
        else if (_controls?.OnReply(reply) == true)
        {
            // No firewall drops probes as such, so silence counts from now on.
            _verdict ??= Verdict.Reachable;
        }
    }

    /// <summary>Drops a verdict that can no longer be checked.</summary>
    public void Withdraw(long now)
    {
        if (_verdict is not null)
        {
            (_nonce, _verdict) = (0, Verdict.Reachable);
            UpdateStatus(now);
        }
    }

    private PathHealth Health(long now) =>
        _verdict switch
        {
            null when EndsInPod && _unanswered >= NeverAnsweredAfterProbes => PathHealth.NeverAnswered,
            null => PathHealth.Unknown,
            _ when !EndsInPod && !Peer.IsHost(destination) => PathHealth.Unknown,

            // A late reply also counts as a lost probe.
            Verdict.Reachable when _delay.IsSlow => PathHealth.Slow,

            // Control probes are lost by chance too, and would name any cause.
            _ when _isLossy => PathHealth.Lossy,
            not Verdict.Reachable => _cause,
            _ when HoldDown.IsFlapping(_holdDown, now - _returnedAt) => PathHealth.Flapping,
            _ => PathHealth.Healthy,
        };

    private void UpdateStatus(long now)
    {
        var (verdict, health) = (_verdict ?? Verdict.Reachable, Health(now));
        if (_verdict is null && health == PathHealth.Unknown)
        {
            Status = null;
        }
        else if (Status is null || Status.Verdict != verdict || Status.Health != health)
        {
            Status = new PathStatus(destination, verdict, _source) { Health = health };
        }
    }

    private void SendProbes(Peer peer, long now)
    {
        if (!IsAwaitingReply)
        {
            // A peer that is probed rarely, or after a hint, gets no second chance to show an MTU fault.
            var isRoutine =
                _verdict == Verdict.Reachable && now - _probedAt <= ProbeInterval + PeerTracker.ProbeInterval;
            _isFullSize = !isRoutine || now - _fullSizeAt >= FullSizeInterval;
            _fullSizeAt = _isFullSize ? now : _fullSizeAt;
        }

        _firstProbedAt = _nonce == 0 ? now : _firstProbedAt;
        (_probedAt, _nonce) = (now, _nonce == 0 ? network.NewNonce() : _nonce);
        var probe = new ProbePacket(PacketKind.Probe, peer.Id, _nonce);
        for (var left = _misses > 0 ? CopiesPerRetry : 1; left > 0; left--)
        {
            if (EndsInPod)
            {
                SendToPod(probe);
            }
            else
            {
                SendToNode(peer, probe);
            }
        }

        if (EndsInPod && ++_unanswered > HintAfterMisses)
        {
            (_controls ??= new ControlProbes(destination, network)).Send(peer, peer.SourceFor(destination) ?? _source);
        }
    }

    private void SendToPod(ProbePacket probe)
    {
        var mtu = Math.Min(_podMtus.Peer, _podMtus.Own > 0 ? _podMtus.Own : ProbePacket.MaxMtu);
        var headers = _target.AddressFamily == AddressFamily.InterNetwork ? 28 : 48;
        var length = _isFullSize ? Math.Max(mtu - headers, ProbePacket.Size) : ProbePacket.Size;
        network.SendToPod(null, _pod ??= CniConfig.ProbeAddress(destination), probe with { Length = length });
    }

    private void SendToNode(Peer peer, ProbePacket probe)
    {
        // From this node's bridge, if it has one yet, so that the reply takes the route back to its pods.
        var bridge = peer.SourceFor(destination) ?? _source;
        if (bridge is not null && network.TrySend(bridge, _target, probe))
        {
            SetSource(bridge);
        }
        else if (network.TrySend(null, _target, probe))
        {
            SetSource(null);
        }
    }

    private void SetSource(IPAddress? source)
    {
        if (!Equals(source, _source))
        {
            // A firewall may accept only the former source.
            (_source, _verdict) = (source, null);
        }
    }
}
