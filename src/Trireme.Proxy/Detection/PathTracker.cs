using System.Net;
using Trireme.Component.Reachability;

namespace Trireme.Proxy.Detection;

/// <summary>Probes a peer's proxy over the route to one of its networks. Times are on the detector's clock.</summary>
/// <remarks>Silence counts only while the same proxy answers at its first address, so it is the path's fault.</remarks>
internal sealed class PathTracker(IPNetwork destination, PathStatus? saved, IProbeNetwork network)
{
    private const int ProbeInterval = 600;
    private const int HintAfterMisses = 2;
    private const int MaxMisses = 5;

    // A verdict then takes about as many lost probes as one on a node.
    private const int CopiesPerRetry = 4;

    private readonly IPAddress _target = Peer.AddressIn(destination);
    private IPAddress? _source = saved?.Source;
    private ulong _nonce;
    private int _misses;
    private int _holdDown = HoldDown.Min;
    private long _probedAt = int.MinValue;
    private long _returnedAt = int.MinValue;

    public IPNetwork Destination => destination;

    /// <summary>Null until the path has answered. Silence proves nothing before that.</summary>
    public PathStatus? Status { get; private set; } = saved;

    public bool IsAwaitingReply => _nonce != 0 && Status is { Verdict: not Verdict.Unreachable };

    /// <summary>Call once after each round that the peer's proxy answered. Returns whether a hint is due.</summary>
    public bool Probe(Peer peer, long now)
    {
        _misses = IsAwaitingReply ? _misses + 1 : 0;
        if (_misses == MaxMisses)
        {
            _holdDown = HoldDown.AfterFailure(_holdDown, now - _returnedAt);
            SetVerdict(Verdict.Unreachable);
            return true;
        }

        if (IsAwaitingReply || now - _probedAt >= ProbeInterval)
        {
            (_probedAt, _nonce) = (now, _nonce == 0 ? network.NewNonce() : _nonce);
            for (var left = _misses > 0 ? CopiesPerRetry : 1; left > 0; left--)
            {
                Send(peer);
            }
        }

        return _misses == HintAfterMisses;
    }

    public void OnReply(ProbePacket reply, long now)
    {
        if (_nonce == 0 || reply.Nonce != _nonce)
        {
            return;
        }

        _nonce = 0;
        _returnedAt = Status?.Verdict == Verdict.Unreachable ? now : _returnedAt;
        SetVerdict(now - _returnedAt >= _holdDown ? Verdict.Reachable : Verdict.Recovering);
    }

    /// <summary>Drops a verdict that can no longer be checked.</summary>
    public void Withdraw()
    {
        if (Status is not null)
        {
            _nonce = 0;
            SetVerdict(Verdict.Reachable);
        }
    }

    private void SetVerdict(Verdict verdict) =>
        Status = Status?.Verdict == verdict ? Status : new PathStatus(destination, verdict, _source);

    private void Send(Peer peer)
    {
        // From this node's bridge, if it has one yet, so that the reply takes the route back to its pods.
        var probe = new ProbePacket(PacketKind.Probe, peer.Id, _nonce);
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
            (_source, Status) = (source, null);
        }
    }
}
