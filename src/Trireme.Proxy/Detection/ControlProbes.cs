using System.Net;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Detection;

/// <summary>Finds out why a pod path is silent, with small probes that each leave out one more part of it.</summary>
internal sealed class ControlProbes(IPNetwork destination, IProbeNetwork network)
{
    private const int RoundsRemembered = 3;

    // What an answer to each probe means. A probe's nonce is the first nonce plus its index here.
    private static readonly PathHealth[] s_causes =
    [
        PathHealth.LargePacketsDropped,
        PathHealth.NotForwardedHere,
        PathHealth.NotForwardedByPeer,
    ];

    private readonly ulong _firstNonce = network.NewNonce();
    private readonly long[] _validUntilRound = new long[s_causes.Length];
    private long _round;

    public PathHealth Cause =>
        Array.FindIndex(_validUntilRound, until => until > _round) is >= 0 and var index
            ? s_causes[index]
            : PathHealth.Broken;

    public void Send(Peer peer, IPAddress? bridge)
    {
        _round++;
        var pod = CniConfig.ProbeAddress(destination);
        var source = network.PodMtu > 0 ? bridge : null;
        network.SendToPod(null, pod, Probe(0));
        if (network.PodMtu > 0 && source is null)
        {
            // The bridge's address is not known yet. Replies to any other would not take the pods' route.
            return;
        }

        if (source is not null)
        {
            network.SendToPod(source, pod, Probe(1));
        }

        _ = network.TrySend(source, Peer.AddressIn(destination), Probe(2));

        ProbePacket Probe(ulong index) => new(PacketKind.Probe, peer.Id, unchecked(_firstNonce + index));
    }

    /// <summary>Returns whether the reply answers one of these probes.</summary>
    public bool OnReply(ProbePacket reply)
    {
        var index = unchecked(reply.Nonce - _firstNonce);
        if (index >= (ulong)s_causes.Length)
        {
            return false;
        }

        _validUntilRound[index] = _round + RoundsRemembered;
        return true;
    }
}
