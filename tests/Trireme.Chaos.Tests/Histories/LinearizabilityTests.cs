using Trireme.Chaos.Evidence;
using Trireme.Chaos.Histories;

namespace Trireme.Chaos.Tests.Histories;

public class LinearizabilityTests
{
    [Fact]
    public void The_search_agrees_with_trying_every_order()
    {
        var broken = 0;
        for (var seed = 0; seed < 2000; seed++)
        {
            var history = new RandomHistory(seed, errs: 0.25, _ => 0.3).Make(9);
            var expected = HasOrder(default, history);

            if (expected != (Judge(history).Violations.Count == 0))
            {
                Assert.Fail($"seed {seed}: {(expected ? "there is an order" : "there is none")}\n{Text(history)}");
            }

            broken += expected ? 0 : 1;
        }

        Assert.InRange(broken, 200, 1800);
    }

    [Fact]
    public void A_true_server_is_never_blamed()
    {
        for (var seed = 0; seed < 100; seed++)
        {
            var history = new RandomHistory(seed, errs: 0, _ => 0.3).Make(40);
            var invariants = History.Check(history);

            Assert.True(invariants[0].Verdict == Verdict.Held && invariants.All(i => i.Violations.Count == 0), $"seed {seed}\n{Text(history)}");
        }
    }

    [Fact]
    public void Thousands_of_writes_without_an_answer_neither_exhaust_the_search_nor_excuse_a_stale_read()
    {
        const int Steps = 12_000;
        var history = new RandomHistory(1, errs: 0, step => step % 2000 is > 500 and < 1500 ? 1 : 0.2).Make(Steps);
        var old = history.First(o => o is { Verb: Verb.Get, Outcome: Outcome.Done });
        var stale = old with { Id = 2 * Steps, From = 2 * Steps, To = 2 * Steps };

        Assert.InRange(history.Count(o => o is { IsRead: false, Outcome: Outcome.Unknown }), 4000, Steps);
        Assert.Equal(Verdict.Held, Judge(history, budget: 200 * Steps).Verdict);
        Assert.Equal(stale.ToLine(), Assert.Single(Judge([.. history, stale], budget: 200 * Steps).Violations).Second);
    }

    [Fact]
    public void A_search_that_was_given_up_has_not_held()
    {
        var judged = Judge(new RandomHistory(1, errs: 0, _ => 0.3).Make(60), budget: 20);

        Assert.Equal(Verdict.Unchecked, judged.Verdict);
        Assert.Contains("configmaps/a", judged.Unchecked);
    }

    private static Invariant Judge(List<Operation> history, long budget = History.DefaultBudget) => History.Check(history, budget).Single(i => i.Name == "linearizable");

    private static string Text(List<Operation> history) => string.Join('\n', history.Select(o => o.ToLine()));

    /// <summary>The definition: any operation may be next before whose beginning none of the others has ended; those without an answer may be left out.</summary>
    private static bool HasOrder(State state, List<Operation> left) =>
        left.TrueForAll(o => !o.IsAnswered)
        || left.Exists(next => (next.IsAnswered || !next.IsRead) && !left.Exists(other => other.IsAnswered && other.To < next.From)
            && ObjectModel.Step(state, next).Any(after => HasOrder(after, left.FindAll(other => other.Id != next.Id))));
}
