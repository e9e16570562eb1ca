using Trireme.Chaos.Evidence;

namespace Trireme.Chaos.Histories;

/// <summary>Judges what clients have seen of the API. It needs nothing but the entries: they may come from a run, a file or a simulation.</summary>
public static class History
{
    /// <summary>For how many seconds a watch must have been open after the first <see cref="Operation.Final"/> write, before it is blamed for being behind.</summary>
    public const double CatchUpSeconds = 10;

    /// <summary>How many steps the search for an order may take for one object: about a minute's work.</summary>
    public const long DefaultBudget = 30_000_000;

    /// <summary>Checks the file of a run again.</summary>
    /// <inheritdoc cref="HistoryFile.Read" path="/exception"/>
    public static IReadOnlyList<Invariant> Verify(string path) => Check(HistoryFile.Read(path));

    /// <summary>The eight invariants of requests and watches.</summary>
    /// <param name="entries">Each operation once, in any order; each watcher's notices in theirs.</param>
    /// <param name="budget">When it is spent, <c>linearizable</c> is unchecked.</param>
    public static IReadOnlyList<Invariant> Check(IEnumerable<Entry> entries, long budget = DefaultBudget)
    {
        Tally linearizable = new("linearizable", "Every request takes effect at one moment between its start and its answer, as if there were one server."),
            snapshots = new("lists-are-snapshots", "A list shows what was there at its version, on all of its pages."),
            consistent = new("consistent-reads", "A read is never older than what anybody knew before it began, unless it asked for that or was warned."),
            durable = new("nothing-lost", "No write that was acknowledged is lost or undone.");
        var watches = new WatchTallies(
            new("watches-in-order", "A watch tells each change once and in order, and its bookmarks are true."),
            new("watches-without-gap", "A watch leaves out no change, also when it is resumed elsewhere, and catches up in the end."),
            new("watches-filtered", "A watch with a selector tells of what is selected, of what comes and of what leaves, and of nothing else."),
            new("watches-agree-with-lists", "What a watcher has built up is what a list of the same version shows."));
        foreach (var resource in entries.GroupBy(entry => entry.Resource))
        {
            var ledger = new Ledger([.. resource]);
            Linearizability.Check(ledger, linearizable, budget);
            ReadChecks.Snapshots(ledger, snapshots);
            ReadChecks.Recency(ledger, consistent);
            Durability.Check(ledger, durable);
            foreach (var watcher in resource.OfType<Notice>().GroupBy(notice => notice.Client))
            {
                new WatchReplay(ledger, watches).Run([.. watcher]);
            }
        }

        Tally[] all = [linearizable, snapshots, consistent, durable, watches.InOrder, watches.WithoutGap, watches.Filtered, watches.AgreeWithLists];
        return [.. all.Select(tally => tally.ToInvariant())];
    }
}
