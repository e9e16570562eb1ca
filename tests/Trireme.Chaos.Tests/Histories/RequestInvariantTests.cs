using Trireme.Chaos.Evidence;
using Trireme.Chaos.Histories;

namespace Trireme.Chaos.Tests.Histories;

public class RequestInvariantTests
{
    private readonly Story _story = new();

    [Fact]
    public void Two_updates_of_one_version_are_a_lost_update_and_both_are_shown()
    {
        var first = _story.Write("a", 2);
        _story.Write("a", 3, on: first);
        _story.Write("a", 4, on: first);

        Assert.Equal(["linearizable", "nothing-lost"], _story.Broken);
        Assert.All(["linearizable", "nothing-lost"], name =>
        {
            var violation = Assert.Single(_story[name].Violations);
            Assert.StartsWith("update configmaps/a as write 2 if it is at v2: a v3", violation.First.Text);
            Assert.StartsWith("update configmaps/a as write 3 if it is at v2: a v4", violation.Second.Text);
            Assert.Equal(_story.Entries.Select(entry => entry.ToLine()), violation.Around);
        });
    }

    [Theory]
    [InlineData(Freshness.Newest, false, new[] { "linearizable", "consistent-reads" })]
    [InlineData(Freshness.Newest, true, new string[0])]
    [InlineData(Freshness.Any, false, new string[0])]
    [InlineData(Freshness.NotOlderThan, false, new[] { "consistent-reads" })]
    public void An_old_answer_is_wrong_only_where_it_claims_to_be_new(Freshness freshness, bool warned, string[] broken)
    {
        var old = _story.Write("a", 2);
        _story.Write("a", 3);
        _story.Get("a", old, o => o with { Freshness = freshness, Warned = warned, Asked = freshness == Freshness.NotOlderThan ? 3 : 0 });

        Assert.Equal(broken, _story.Broken);
    }

    [Fact]
    public void What_was_there_before_and_after_must_be_found()
    {
        _story.Write("a", 2);
        _story.Get("a", null);
        _story.Write("a", 3);

        Assert.Equal(["linearizable", "consistent-reads"], _story.Broken);
    }

    [Fact]
    public void A_consistent_list_is_not_older_than_a_write_to_any_object()
    {
        var a = _story.Write("a", 2);
        _story.Write("b", 3, selected: false);
        _story.List(2, [a], o => o with { Freshness = Freshness.Newest, Filtered = true });

        Assert.Equal(["consistent-reads"], _story.Broken);
    }

    [Fact]
    public void Versions_follow_the_time_across_objects()
    {
        _story.Write("a", 5);
        _story.Write("b", 4);

        Assert.Equal(["linearizable"], _story.Broken);
    }

    [Theory]
    [InlineData(Outcome.Unknown, 1, false)]
    [InlineData(Outcome.Unknown, 2, true)]
    [InlineData(Outcome.Refused, 1, true)]
    public void A_delete_without_an_answer_may_happen_late_and_once(Outcome outcome, int vanishings, bool broken)
    {
        _story.Ask(Verb.Delete, "a", o => o with { Outcome = outcome });
        for (var i = 0; i < vanishings; i++)
        {
            _story.Write("a", 2 + (2 * i));
            _story.Get("a", null);
        }

        Assert.Equal(broken, _story.Broken.Contains("linearizable"));
    }

    [Fact]
    public void A_write_that_was_refused_is_never_seen()
    {
        var refused = _story.Ask(Verb.Create, "a", o => o with { Outcome = Outcome.Refused });
        _story.List(2, [new Item("a", 2, "uid", refused.Id)]);

        Assert.Equal(["linearizable"], _story.Broken);
    }

    [Theory]
    [InlineData("whole", false)]
    [InlineData("old item", true)]
    [InlineData("later item", true)]
    [InlineData("lacking", true)]
    [InlineData("twice", true)]
    [InlineData("not selected", true)]
    [InlineData("first page", false)]
    [InlineData("second page", false)]
    [InlineData("page of another version", true)]
    [InlineData("page that repeats", true)]
    public void A_list_shows_its_version(string how, bool broken)
    {
        var (a2, a3, b4, a6) = (_story.Write("a", 2), _story.Write("a", 3), _story.Write("b", 4, selected: false), _story.Write("a", 6));
        _ = how switch
        {
            "whole" => _story.List(5, [a3, b4]),
            "old item" => _story.List(5, [a2, b4]),
            "later item" => _story.List(5, [a6, b4]),
            "lacking" => _story.List(5, [b4]),
            "twice" => _story.List(5, [a3, a3, b4]),
            "not selected" => _story.List(5, [a3, b4], o => o with { Filtered = true }),
            "first page" => _story.List(4, [a3], o => o with { Through = "a" }),
            "second page" => _story.List(5, [b4], o => o with { Freshness = Freshness.Continued, Asked = 5, After = "a" }),
            "page of another version" => _story.List(6, [b4], o => o with { Freshness = Freshness.Continued, Asked = 5, After = "a" }),
            _ => _story.List(5, [a3, b4], o => o with { Freshness = Freshness.Continued, Asked = 5, After = "a" }),
        };

        Assert.Equal(broken ? ["lists-are-snapshots"] : [], _story.Broken);
    }

    [Theory]
    [InlineData("kept", Verdict.Held)]
    [InlineData("older", Verdict.Broken)]
    [InlineData("gone", Verdict.Broken)]
    [InlineData("perhaps deleted", Verdict.Held)]
    [InlineData("back from deletion", Verdict.Broken)]
    [InlineData("warned", Verdict.Unchecked)]
    public void The_final_read_shows_what_was_acknowledged(string how, Verdict verdict)
    {
        var (old, last) = (_story.Write("a", 2), _story.Write("a", 3));
        if (how is "perhaps deleted" or "back from deletion")
        {
            _story.Ask(Verb.Delete, "a", o => o with { Outcome = how == "perhaps deleted" ? Outcome.Unknown : Outcome.Done });
        }

        _story.Get("a", how switch { "older" => old, "gone" or "perhaps deleted" => null, _ => last }, o => o with { Final = true, Warned = how == "warned" });

        Assert.Equal(verdict, _story["nothing-lost"].Verdict);
    }
}
