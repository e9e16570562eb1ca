using Trireme.Chaos.Evidence;
using Trireme.Chaos.Histories;
using static Trireme.Chaos.Histories.NoticeKind;

namespace Trireme.Chaos.Tests.Histories;

public class WatchInvariantTests
{
    private readonly Story _story = new();
    private readonly Item _made;
    private readonly Item _changed;
    private readonly Item _left;
    private readonly Item _end;

    public WatchInvariantTests()
    {
        (_made, _changed, _left) = (_story.Write("a", 2), _story.Write("a", 3), _story.Write("a", 4, selected: false));
        _end = _story.Write("end", 5, final: true);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_true_watch_holds(bool filtered)
    {
        _story.List(3, [_changed]);
        _story.List(5, [_left, _end]);
        _story.Watch(filtered, 0, (Added, _made), (Modified, _changed), (Bookmark, _changed), (filtered ? Deleted : Modified, _left), (Added, _end));

        Assert.Empty(_story.Broken);
        Assert.Equal(Verdict.Held, _story["watches-without-gap"].Verdict);
        Assert.Equal(2, _story["watches-agree-with-lists"].Checked);
        Assert.Equal(filtered ? Verdict.Held : Verdict.Unchecked, _story["watches-filtered"].Verdict);
    }

    [Fact]
    public void An_event_comes_once()
    {
        _story.Watch(false, 0, (Added, _made), (Modified, _changed), (Modified, _changed), (Modified, _left), (Added, _end));

        Assert.Equal(["watches-in-order"], _story.Broken);
    }

    [Fact]
    public void A_gap_names_the_write_that_is_missing_and_the_event_that_passed_it()
    {
        _story.List(3, [_changed]);
        _story.Watch(false, 0, (Added, _made), (Modified, _left), (Added, _end));

        Assert.Equal(["watches-without-gap", "watches-agree-with-lists"], _story.Broken);
        var gap = Assert.Single(_story["watches-without-gap"].Violations);
        Assert.StartsWith("apply configmaps/a as write 2: a v3", gap.First.Text);
        Assert.StartsWith("watch of configmaps: MODIFIED a v4", gap.Second.Text);
    }

    [Fact]
    public void A_bookmark_does_not_run_ahead()
    {
        _story.Watch(false, 0, (Added, _made), (Bookmark, _changed), (Modified, _left), (Added, _end));

        Assert.Equal(["watches-in-order", "watches-without-gap"], _story.Broken);
    }

    [Fact]
    public void A_deletion_whose_version_nobody_knows_is_missed_when_the_object_comes_again()
    {
        _story.Ask(Verb.Delete, "a");
        _story.Watch(false, 0, (Added, _made), (Modified, _changed), (Modified, _left), (Added, _end), (Added, _story.Write("a", 7)));

        Assert.Equal(["watches-without-gap"], _story.Broken);
    }

    [Fact]
    public void What_leaves_the_selection_is_told_as_deleted()
    {
        _story.Watch(true, 0, (Added, _made), (Modified, _changed), (Modified, _left), (Added, _end));

        Assert.Equal(["watches-filtered"], _story.Broken);
    }

    [Fact]
    public void What_stays_in_the_selection_is_not()
    {
        _story.Watch(true, 0, (Added, _made), (Deleted, _changed), (Added, _end));

        Assert.Equal(["watches-filtered"], _story.Broken);
    }

    [Theory]
    [InlineData(History.CatchUpSeconds + 1, Verdict.Broken)]
    [InlineData(1, Verdict.Unchecked)]
    public void A_watch_that_stays_behind_is_blamed_when_it_has_had_time(double seconds, Verdict verdict)
    {
        _story.Watch(false, seconds, (Added, _made), (Modified, _changed), (Modified, _left));

        Assert.Equal(verdict, _story["watches-without-gap"].Verdict);
    }
}
