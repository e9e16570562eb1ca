using Trireme.Cluster.Clocks;

namespace Trireme.Volumes.Tests.Clocks;

public sealed class ClockHoldTests
{
    private readonly ClockHold _hold = new();

    [Theory]
    [InlineData(3600, 3600.3, 0.01, "its clock was 3600 s behind the other monitors'")]
    [InlineData(-2, -2, 0.01, "its clock was 2 s ahead of the other monitors'")]
    [InlineData(0.9, 0.9, 0.01, null)]
    [InlineData(0, 3600, 0.01, null)]
    [InlineData(2, 4, 0.01, null)]
    [InlineData(-3, 3, 0.01, null)]
    [InlineData(-1.3, -1.3, 0.9, null)]
    public void Only_a_clock_that_certainly_differs_from_peers_that_agree_is_wrong(
        double first,
        double second,
        double roundTrip,
        string? cause
    )
    {
        _hold.Observe([Peer(first, roundTrip: roundTrip), Peer(second, roundTrip: roundTrip)], mayBegin: true);

        Assert.Equal(cause, _hold.Cause);
    }

    [Fact]
    public void No_hold_begins_without_two_other_monitors_in_the_quorum_or_while_paused()
    {
        PeerClock?[][] lacking =
        [
            [],
            [Peer(60)],
            [Peer(60), null],
            [Peer(60), Peer(60, isInQuorum: false)],
        ];

        Assert.All(lacking, peers => Assert.False(IsHeldAfter(1, peers)));
        _hold.Observe([Peer(60), Peer(60)], mayBegin: false);
        Assert.Null(_hold.Cause);
    }

    [Fact]
    public void A_hold_lasts_until_the_clock_is_well_within_the_limit()
    {
        Assert.True(IsHeldAfter(1, Peer(60), Peer(60)));
        Assert.True(IsHeldAfter(100, Peer(0.9), Peer(0.9)));
        Assert.False(IsHeldAfter(1, Peer(0.1, isInQuorum: false), Peer(0.1, isInQuorum: false)));
    }

    [Fact]
    public void A_hold_outlasts_a_peers_supervisor_but_not_its_monitor()
    {
        Assert.True(IsHeldAfter(1, Peer(60), Peer(60)));
        Assert.True(IsHeldAfter(100, Peer(60), null));
        Assert.True(IsHeldAfter(3, Peer(60, isInQuorum: false), null));
        Assert.False(IsHeldAfter(1, Peer(60, isInQuorum: false), null));
        Assert.True(IsHeldAfter(1, Peer(60), Peer(60)));
    }

    [Fact]
    public void A_hold_that_leaves_no_quorum_is_undone_and_not_repeated_at_once()
    {
        Assert.True(IsHeldAfter(2, Peer(60), Peer(60)));
        Assert.False(IsHeldAfter(4, Peer(60, isInQuorum: false), Peer(60, isInQuorum: false)));
        Assert.False(IsHeldAfter(39, Peer(60), Peer(60)));
        Assert.True(IsHeldAfter(1, Peer(60), Peer(60)));
    }

    private static PeerClock Peer(double offset, bool isInQuorum = true, double roundTrip = 0.01) =>
        new(TimeSpan.FromSeconds(offset), TimeSpan.FromSeconds(offset + roundTrip)) { IsInQuorum = isInQuorum };

    private bool IsHeldAfter(int rounds, params PeerClock?[] peers)
    {
        for (var round = 0; round < rounds; round++)
        {
            _hold.Observe(peers, mayBegin: true);
        }

        return _hold.Cause is not null;
    }
}
