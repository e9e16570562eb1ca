using System.Net;

namespace Trireme.Proxy.LoadBalancing;

/// <summary>Which addresses this machine holds on one link, by what it hears there. Pure: the time is given, as that since the beginning. Not thread-safe.</summary>
/// <remarks>
/// Holders beat. Who can serve an address and has not heard of it for a second takes it, a little later for each machine that ranks before him; nobody takes one from a holder
/// that lives, unless he goes on saying that he hears nobody, or that IP does not reach him: then clients do not either.
/// Of two holders that hear each other he keeps it whom IP reaches, then who had company, then the later one.
/// The API is not asked: the machine that dies may lead the store too.
/// See docs/decisions/load-balancer.md.
/// </remarks>
/// <param name="self">This machine's <see cref="Beat.Sender"/>.</param>
public sealed class AddressElection(ulong self)
{
    /// <summary>Time from one <see cref="Step"/> to the next.</summary>
    public static readonly TimeSpan Period = TimeSpan.FromMilliseconds(50);

    /// <summary>A holder that is not heard for so long is gone.</summary>
    public static readonly TimeSpan Silence = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan s_beat = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_skew = TimeSpan.FromMilliseconds(150);
    private static readonly TimeSpan s_memory = TimeSpan.FromSeconds(3);

    // After a change. Frames get lost, and Linux keeps an entry that is less than a second old.
    private static readonly TimeSpan[] s_announcements = [TimeSpan.Zero, TimeSpan.FromMilliseconds(300), TimeSpan.FromMilliseconds(1200), TimeSpan.FromSeconds(3)];

    // For ever after. Another may have drawn clients to himself and died before he was heard, and routers remember for hours.
    private static readonly TimeSpan s_reminder = TimeSpan.FromSeconds(10);

    private readonly Dictionary<IPAddress, State> _addresses = [];
    private TimeSpan _lastStep;
    private TimeSpan _nextBeat;
    private TimeSpan _company;
    private TimeSpan _alone;
    private TimeSpan _isolated;
    private TimeSpan _quiet; // when this machine last had no reason to beat, or no time

    /// <summary>This machine's <see cref="Beat.IsIsolated"/>.</summary>
    public bool IsIsolated { get; set; }

    /// <summary>The addresses that are held, with their terms.</summary>
    public IEnumerable<Claim> Held => _addresses.Where(a => a.Value.Holds).Select(a => new Claim(a.Key, a.Value.Term, Stance.Holds));

    /// <summary>Whether this machine answers for an address.</summary>
    public bool Holds(IPAddress address) => _addresses.TryGetValue(address, out var state) && state.Holds;

    /// <summary>Sets the addresses of the link.</summary>
    public void Follow(IReadOnlyCollection<Offer> offers, TimeSpan now)
    {
        foreach (var gone in _addresses.Keys.Except(offers.Select(o => o.Address)).ToList())
        {
            _addresses.Remove(gone);
        }

        foreach (var offer in offers)
        {
            var state = _addresses.TryGetValue(offer.Address, out var known) ? known : _addresses[offer.Address] = new State { Heard = now };

            // Where nobody could serve, the silence is long; machines that learn of endpoints together still come in their order.
            state.Heard = state.Rank is null && now - state.Heard > Silence ? now - Silence : state.Heard;
            state.Rank = offer.Rank;
        }
    }

    /// <summary>Goes on with what the process before this one held a moment ago, so that a restart moves nothing.</summary>
    public void Resume(IEnumerable<Claim> held, TimeSpan now)
    {
        foreach (var claim in held)
        {
            if (_addresses.GetValueOrDefault(claim.Address) is { Rank: not null } state)
            {
                state.Take(claim.Term, now);
            }
        }
    }

    /// <summary>Takes note of another machine's beat.</summary>
    public void Hear(Beat beat, TimeSpan now)
    {
        if (beat.Sender == self)
        {
            return;
        }

        var wasAlone = WasAlone(now);
        _company = now;
        foreach (var claim in beat.Claims)
        {
            if (!_addresses.TryGetValue(claim.Address, out var state))
            {
                continue;
            }

            if (state.Holds && (claim.Stance != Stance.Holds || (!IsIsolated, !wasAlone, state.Term, self).CompareTo((!beat.IsIsolated, !beat.WasAlone, claim.Term, beat.Sender)) > 0))
            {
                // The other may have drawn clients to himself.
                (state.Changed, state.Announced) = (now, 0);
            }
            else if (claim.Stance == Stance.Holds)
            {
                state.Heeded = beat.WasAlone && state.Holder == beat.Sender && !state.Holds ? state.Heeded : now;
                state.Reached = beat.IsIsolated && state.Holder == beat.Sender && !state.Holds ? state.Reached : now;
                state.Leave(Stance.Yields);

                // He says so for a while after he has heard us. If he goes on with it, he is deaf, and as good as silent.
                var isDeaf = now - state.Heeded > s_memory + Silence && now - _quiet > s_memory + Silence;

                // Of trouble that all have, the holder may be the first to learn, and the last that it is over.
                isDeaf |= now - state.Reached > 2 * Silence && !IsIsolated && now - _isolated > s_memory;
                (state.Term, state.Holder, state.Heard) = (claim.Term, beat.Sender, isDeaf ? state.Heard : now);
            }
            else if (claim.Stance == Stance.Releases && state.Holder == beat.Sender)
            {
                (state.Holder, state.Heard) = (0, now - Silence);
            }
        }
    }

    /// <summary>Decides. Call it after all that has arrived is heard.</summary>
    /// <param name="now">The time.</param>
    /// <param name="announce">Is given each address that the link is to be told of now.</param>
    /// <returns>The beat to send; null for none.</returns>
    public Beat? Step(TimeSpan now, Action<IPAddress> announce)
    {
        // Who has not listened has not heard silence: all machines may have been halted together.
        var stalled = now - _lastStep > Silence / 2;
        var (wasAlone, matters) = (WasAlone(now), false);
        (_lastStep, _isolated) = (now, IsIsolated ? now : _isolated);
        foreach (var (address, state) in _addresses)
        {
            state.Heard = stalled || state.Holds ? now : state.Heard;
            (state.Changed, state.Announced) = stalled ? (now, 0) : (state.Changed, state.Announced);
            if (state.Holds && state.Rank is null)
            {
                state.Leave(Stance.Releases);
                _nextBeat = now;
            }
            else if (!state.Holds && state.Rank is { } rank && now - state.Heard >= Silence + (s_skew * rank))
            {
                state.Take(state.Term + 1, now);
                _nextBeat = now;
            }

            if (state.Holds && now - state.Changed >= AnnouncementAfter(state.Announced))
            {
                state.Announced++;
                announce(address);
            }

            matters |= state.Holds || state.Farewells > 0 || state.Rank < Offer.LastRank;
        }

        _quiet = matters && !stalled ? _quiet : now;
        if (!matters || now < _nextBeat)
        {
            return null;
        }

        _nextBeat = now + s_beat;
        var claims = new List<Claim>(Held);
        foreach (var (address, state) in _addresses.Where(a => a.Value.Farewells > 0))
        {
            state.Farewells--;
            claims.Add(new Claim(address, state.Term, state.Farewell));
        }

        return new Beat(self, wasAlone, claims) { IsIsolated = IsIsolated };
    }

    private static TimeSpan AnnouncementAfter(int made) => made < s_announcements.Length ? s_announcements[made] : s_reminder * (made + 1 - s_announcements.Length);

    private bool WasAlone(TimeSpan now)
    {
        _alone = now - _company > Silence ? now : _alone;
        return now - _alone < s_memory;
    }

    private sealed class State
    {
        public int? Rank { get; set; }

        public bool Holds { get; private set; }

        public uint Term { get; set; }

        /// <summary>Who was last heard to hold it, and when.</summary>
        public ulong Holder { get; set; }

        public TimeSpan Heard { get; set; }

        /// <summary>When that one was new, or last said that he hears others.</summary>
        public TimeSpan Heeded { get; set; }

        /// <summary>When that one was new, or last said that he is not isolated.</summary>
        public TimeSpan Reached { get; set; }

        /// <summary>Since when the link is being told, and how often it has been.</summary>
        public TimeSpan Changed { get; set; }

        public int Announced { get; set; }

        /// <summary>What the next beats say of an address that was given up, and how many of them.</summary>
        public Stance Farewell { get; private set; }

        public int Farewells { get; set; }

        public void Take(uint term, TimeSpan now) => (Holds, Term, Changed, Announced, Farewells) = (true, term, now, 0, 0);

        public void Leave(Stance why)
        {
            if (Holds)
            {
                (Holds, Farewell, Farewells) = (false, why, 3);
            }
        }
    }
}
