using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Members;
using Trireme.Cluster.Sides;

namespace Trireme.Volumes.Tests.Sides;

public sealed class SplitPolicyTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly SplitPolicy _policy;
    private SidePlan _plan = new([1], [new("a", [new("a", "::a", true)]), new("b", [new("b", "::b", true)])]);

    public SplitPolicyTests() => _policy = new(_time);

    [Theory]
    [InlineData(null, "a")]
    [InlineData("b", "b")]
    [InlineData("gone", "a")]
    public void A_split_is_settled_within_a_second_for_the_side_with_the_data(string? preferred, string winner)
    {
        _plan = _plan with { Preferred = preferred };

        Assert.Equal(winner, Run(1, cutOff: "ab"));
    }

    [Theory]
    [InlineData("a", "")]
    [InlineData("a", "b")]
    [InlineData("", "ab")]
    public void Nobody_is_cut_off_unless_both_sides_report_a_split(string cutOff, string linked) =>
        Assert.Null(Run(60, cutOff, linked));

    [Fact]
    public void One_late_report_of_a_returning_side_is_no_split()
    {
        Run(20, cutOff: "a");
        _policy.Hear("b", "b", SplitReport.CutOff);

        Assert.Null(Run(2, cutOff: "a"));
    }

    [Theory]
    [InlineData("ab", null, "a")]
    [InlineData("ab", "b", "b")]
    [InlineData("b", null, "b")]
    [InlineData("b", "a", null)]
    public void Blocked_ports_are_settled_for_a_side_that_reports_them_unless_the_other_has_the_data(
        string blocked,
        string? preferred,
        string? winner
    )
    {
        _plan = _plan with { Preferred = preferred };

        Assert.Null(Run(1, blocked: blocked));
        Assert.Equal(winner, Run(1, blocked: blocked));
    }

    [Fact]
    public void A_verdict_lasts_while_one_side_finds_ports_blocked()
    {
        Run(2, blocked: "b");

        Assert.Equal("b", Run(600, linked: "a", blocked: "b"));
        Assert.Null(Run(31, linked: "ab"));
    }

    [Fact]
    public void A_refusal_is_a_split_only_while_it_is_mutual()
    {
        Assert.Null(Run(60, refused: "a"));
        Assert.Null(Run(60, linked: "b", refused: "a"));
        Assert.Equal("a", Run(1, refused: "ab"));
        Assert.Equal("a", Run(600, refused: "ab"));
        Assert.Equal("a", Run(600, cutOff: "b", refused: "a"));
        Assert.Equal("a", Run(600, refused: "a"));

        // Stopped daemons on the loser must not keep it out.
        Assert.Null(Run(31, linked: "b", refused: "a"));
    }

    [Fact]
    public void Single_lost_probes_do_not_prolong_the_hold()
    {
        Run(20, cutOff: "ab");
        for (var loss = 0; loss < 9; loss++)
        {
            Run(2, linked: "ab");
            Assert.Equal("a", Run(1, cutOff: "a", linked: "b"));
        }

        Assert.Null(Run(4, linked: "ab"));
    }

    [Fact]
    public void A_pause_begins_no_verdict() => Assert.Null(Run(60, cutOff: "ab", mayBegin: false));

    [Fact]
    public void Three_short_interruptions_are_not_prolonged_but_the_fourth_is()
    {
        for (var count = 1; count <= 4; count++)
        {
            Assert.Equal("a", Run(4, cutOff: "ab"));
            Assert.Equal(count == 4 ? "a" : null, Run(0.5, linked: "ab"));
        }
    }

    [Fact]
    public void The_only_side_with_current_data_keeps_running_without_a_quorum()
    {
        Run(2, cutOff: "ab");
        _plan = _plan with { Preferred = "a" };

        Assert.Equal("a", Run(25, cutOff: "ab", hasQuorum: false));
    }

    [Fact]
    public void A_swap_is_undone_if_the_new_winner_lacks_data()
    {
        Assert.Equal("b", Run(25, cutOff: "ab", hasQuorum: false));
        _plan = _plan with { Needed = "a" };

        Assert.Equal("a", Run(25, cutOff: "ab"));
    }

    [Fact]
    public void The_winner_stays_while_the_link_flaps_and_each_relapse_doubles_the_hold()
    {
        _plan = _plan with { Preferred = "b" };
        Run(20, cutOff: "ab");
        _plan = _plan with { Preferred = null };
        for (var flap = 0; flap < 10; flap++)
        {
            Assert.Equal("b", Run(25, linked: "ab"));
            Assert.Equal("b", Run(2, cutOff: "ab"));
        }

        Assert.Null(Run(31, linked: "ab"));
        Assert.Equal("b", Run(2, cutOff: "ab"));
        Assert.Equal("b", Run(59, linked: "ab"));
        Assert.Null(Run(2, linked: "ab"));
    }

    [Theory]
    [InlineData(false, null)]
    [InlineData(true, "a")]
    public void A_silent_winner_loses_its_claim_only_with_the_quorum(bool hasQuorum, string? winner)
    {
        Run(20, cutOff: "ab");

        Assert.Equal(winner, Run(4, cutOff: "b", hasQuorum: hasQuorum));
    }

    [Theory]
    [InlineData(false, null)]
    [InlineData(true, "b")]
    public void The_sides_swap_if_the_winner_cannot_serve(bool hasQuorum, string? needed)
    {
        Run(2, cutOff: "ab");
        _plan = _plan with { Needed = needed };

        Assert.Equal("a", Run(15, cutOff: "ab", hasQuorum: hasQuorum));
        Assert.Equal("b", Run(10, cutOff: "ab", hasQuorum: hasQuorum));
        Assert.Equal("b", Run(120, cutOff: "ab", hasQuorum: false));
        Assert.Null(Run(0.5, linked: "ab", hasQuorum: false));
    }

    private string? Run(
        double seconds,
        string cutOff = "",
        string linked = "",
        bool hasQuorum = true,
        bool mayBegin = true,
        string blocked = "",
        string refused = ""
    )
    {
        for (var step = 0; step < seconds * 4; step++)
        {
            _time.Advance(TimeSpan.FromSeconds(0.25));
            Hear(cutOff, SplitReport.CutOff);
            Hear(linked, SplitReport.ReachesOtherSide);
            Hear(blocked, SplitReport.StorageBlocked);
            Hear(refused, SplitReport.Refused);
            _policy.Step(_plan, hasQuorum, mayBegin);
        }

        return _policy.Winner;
    }

    private void Hear(string sides, SplitReport report)
    {
        foreach (var side in sides)
        {
            _policy.Hear($"{side}", $"{side}", report);
        }
    }
}
