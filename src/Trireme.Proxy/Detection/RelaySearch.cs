namespace Trireme.Proxy.Detection;

/// <summary>Looks for a node that still reaches a peer that this one has lost.</summary>
internal sealed class RelaySearch(ulong ownId, ulong lostId, IProbeNetwork network)
{
    /// <summary>Milliseconds between calls of <see cref="Ask"/>.</summary>
    public const int Interval = 600;

    private const int Candidates = 3;
    private const int RoundsRemembered = 5;

    private List<Candidate> _candidates = [];
    private long _round;

    public Peer? Relay => _candidates.Find(candidate => candidate.ValidUntilRound > _round)?.Peer;

    public void Ask(IEnumerable<Peer> healthy)
    {
        _round++;

        // Both ends get the same order, so that a stateful firewall on the relay sees both directions.
        _candidates =
        [
            .. healthy
                .OrderBy(peer => peer.Id ^ ownId ^ lostId)
                .Take(Candidates)
                .Select(peer => _candidates.Find(known => known.Is(peer)) ?? new(peer, network.NewNonce())),
        ];
        foreach (var candidate in _candidates)
        {
            network.Send(candidate.Peer, new ProbePacket(PacketKind.RelayRequest, lostId, candidate.Nonce));
        }
    }

    public void OnOffer(ProbePacket offer) =>
        _candidates.Find(candidate => candidate.Nonce == offer.Nonce)?.ValidUntilRound = _round + RoundsRemembered;

    private sealed record Candidate(Peer Peer, ulong Nonce)
    {
        public long ValidUntilRound { get; set; }

        public bool Is(Peer other) => other.Id == Peer.Id && other.Networks.SequenceEqual(Peer.Networks);
    }
}
