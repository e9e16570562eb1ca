using System.Collections.Immutable;
using System.Numerics;

namespace Trireme.Chaos.Histories;

/// <summary>What an <see cref="OrderSearch"/> has found.</summary>
/// <param name="Stuck">The operation for which there is no place; null if all have one.</param>
/// <param name="Before">The one that made the state which it contradicts; null if that is the empty beginning.</param>
/// <param name="GaveUp">Whether the budget ran out, at <paramref name="Stuck"/>: then nothing is known.</param>
internal readonly record struct SearchResult(Operation? Stuck, Operation? Before, bool GaveUp = false);

/// <summary>Looks for an order of the operations on one object that the <see cref="ObjectModel"/> allows, and in which each happens between its request and its answer.</summary>
/// <remarks>
/// This is the search of Wing and Gong in the form that Lowe calls just-in-time ("Testing for linearizability", 2017): it goes through time, keeps every
/// way in which the past can have gone, and places an operation only when its answer forces that. Ways that end alike are kept once.
/// <para>
/// A write with an unknown outcome stays open for ever, and an outage leaves thousands. But nobody has seen their values (those that were seen come here as
/// answered), so all of one verb and precondition are alike, and only the oldest that is left need be tried; and of two ways that end alike, the one that has
/// spent fewer of them can do all that the other can.
/// </para>
/// <para>
/// Still, ways that differ only in which of them they have spent multiply over an hour. So at first only a few are kept: an order that is found so is an order.
/// If none is, those ways are merged into one that has spent only what all have: what fails even so has no order. Else more are kept, until the budget is spent.
/// </para>
/// </remarks>
internal sealed class OrderSearch
{
    // Answered operations that have begun and not ended; the index is the bit in Way.Placed.
    private readonly List<Operation?> _open = [];

    // Writes with an unknown outcome that have begun: what they would do, and their ids.
    private readonly Dictionary<Operation, List<long>> _spare = [];

    private List<Way> _ways = [new(default, BigInteger.Zero, ImmutableDictionary<long, Operation>.Empty, null)];
    private long _budget;

    // Whether ways were dropped or merged.
    private bool _narrowed;

    private OrderSearch(long budget) => _budget = budget;

    /// <param name="operations">Reads that are consistent, and writes that were not refused. The value of a write with an unknown outcome is in no answer or precondition.</param>
    /// <param name="budget">How many ways may be looked at.</param>
    public static SearchResult Run(IReadOnlyList<Operation> operations, long budget)
    {
        // What begins at the very time at which another ends may have come first.
        var moments = operations.Select(o => (At: o.From, Ends: false, Operation: o))
            .Concat(operations.Where(o => o.IsAnswered).Select(o => (At: o.To, Ends: true, Operation: o)))
            .OrderBy(moment => (moment.At, moment.Ends))
            .Select(moment => (moment.Ends, moment.Operation))
            .ToList();
        for (var width = 1; ; width *= 4)
        {
            var strict = new OrderSearch(budget);
            var result = strict.Pass(moments, width, alike => alike.OrderBy(way => way.Spent.Count).Take(width));
            if (result.Stuck is null || result.GaveUp || !strict._narrowed)
            {
                return result;
            }

            var lenient = new OrderSearch(strict._budget);
            result = lenient.Pass(moments, width, alike => [Merged(alike)]);
            if (result.Stuck is not null)
            {
                return result;
            }

            budget = lenient._budget;
        }
    }

    private static bool Has(Way way, int slot) => !(way.Placed & (BigInteger.One << slot)).IsZero;

    private static bool SpendsNoMore(Way one, Way other) => one.Spent.Count <= other.Spent.Count && (one.Spent.IsEmpty || one.Spent.Keys.All(other.Spent.ContainsKey));

    /// <summary>The way in a new state. Whether it has spent a write that can never happen again makes no difference from here on.</summary>
    private static Way Moved(Way way, State state) => way with
    {
        State = state,
        Spent = way.Spent.IsEmpty ? way.Spent : way.Spent.RemoveRange(way.Spent.Where(spent => ObjectModel.IsPast(state, spent.Value)).Select(spent => spent.Key)),
    };

    private static Way Merged(List<Way> alike) =>
        alike[0] with { Spent = alike[0].Spent.RemoveRange(alike[0].Spent.Keys.Where(id => !alike.TrueForAll(way => way.Spent.ContainsKey(id)))) };

    /// <summary>Goes through the history once.</summary>
    /// <param name="moments">Beginnings and ends, in the order of time.</param>
    /// <param name="width">How many ways that end alike are kept as they are.</param>
    /// <param name="narrow">What is kept of more.</param>
    private SearchResult Pass(List<(bool Ends, Operation Operation)> moments, int width, Func<List<Way>, IEnumerable<Way>> narrow)
    {
        foreach (var (ends, operation) in moments)
        {
            if (!ends)
            {
                Begin(operation);
                continue;
            }

            if (End(operation) is { } failure)
            {
                return failure;
            }

            if (_ways.Count > width)
            {
                var groups = _ways.GroupBy(way => (way.State, way.Placed)).Select(alike => alike.ToList()).ToList();
                _narrowed |= groups.Exists(alike => alike.Count > width);
                _ways = [.. groups.SelectMany(alike => alike.Count > width ? narrow(alike) : alike)];
            }

            Forget();
        }

        return default;
    }

    private void Begin(Operation operation)
    {
        if (!operation.IsAnswered)
        {
            var alike = new Operation
            {
                Id = 0, Client = "", Entrance = "", Resource = "", Name = operation.Name, On = operation.On, ByUid = operation.ByUid, Held = operation.Held,
                Verb = operation.Verb is Verb.Update or Verb.JsonPatch ? Verb.Patch : operation.Verb,
            };
            _spare.TryAdd(alike, []);
            _spare[alike].Add(operation.Id);
        }
        else if (_open.IndexOf(null) is >= 0 and var free)
        {
            _open[free] = operation;
        }
        else
        {
            _open.Add(operation);
        }
    }

    /// <summary>Leads each way on, in all manners, until the operation is placed.</summary>
    private SearchResult? End(Operation operation)
    {
        var slot = _open.FindIndex(open => ReferenceEquals(open, operation));
        var reached = new Dictionary<(State, BigInteger), List<Way>>();
        var queue = new Queue<Way>();
        SearchResult? overtaken = null;
        _ways.ForEach(Reach);
        overtaken = reached.Count == 0 ? overtaken : null;
        while (queue.TryDequeue(out var way))
        {
            if (_budget < 0)
            {
                return new SearchResult(operation, null, GaveUp: true);
            }

            foreach (var next in Onward(way))
            {
                Reach(next);
            }
        }

        var all = reached.Values.SelectMany(ways => ways).ToList();
        _ways = [.. all.Where(way => Has(way, slot)).Select(way => way with { Placed = way.Placed ^ (BigInteger.One << slot) })];
        if (_ways.Count == 0)
        {
            return overtaken ?? new SearchResult(operation, all.MaxBy(way => way.State.Floor)!.Last);
        }

        _open[slot] = null;
        return null;

        void Reach(Way way)
        {
            _budget--;
            way = WithOnlookers(way);

            // Versions only grow: an answer that has been passed by will never find its place.
            if (Waiting(way).Select(i => _open[i]!).FirstOrDefault(open => open.Item?.Version < way.State.Floor) is { } passed)
            {
                overtaken = reached.Count == 0 || Has(way, slot) ? new SearchResult(passed, way.Last) : overtaken;
                return;
            }

            if (!reached.TryGetValue((way.State, way.Placed), out var alike))
            {
                reached[(way.State, way.Placed)] = alike = [];
            }

            _budget -= alike.Count;
            if (!alike.Exists(other => SpendsNoMore(other, way)))
            {
                alike.RemoveAll(other => SpendsNoMore(way, other));
                alike.Add(way);
                if (!Has(way, slot))
                {
                    queue.Enqueue(way);
                }
            }
        }
    }

    private IEnumerable<int> Waiting(Way way) => Enumerable.Range(0, _open.Count).Where(slot => _open[slot] is not null && !Has(way, slot));

    /// <summary>Places what changes nothing and fits now: nothing can be gained by doing that later.</summary>
    private Way WithOnlookers(Way way)
    {
        foreach (var slot in Waiting(way))
        {
            if (_open[slot] is { IsRead: true } or { Outcome: not Outcome.Done } && ObjectModel.Step(way.State, _open[slot]!).Contains(way.State))
            {
                way = way with { Placed = way.Placed | (BigInteger.One << slot) };
            }
        }

        return way;
    }

    private IEnumerable<Way> Onward(Way way)
    {
        var waiting = Waiting(way).ToList();
        foreach (var slot in waiting)
        {
            foreach (var state in ObjectModel.Step(way.State, _open[slot]!))
            {
                yield return Moved(way, state) with { Placed = way.Placed | (BigInteger.One << slot), Last = _open[slot] };
                if (waiting.Count == 1 && state.Item == _open[slot]!.Item)
                {
                    // Its answer says all about the state after it, and no other waits that a spare write could help.
                    yield break;
                }
            }
        }

        foreach (var (write, ids) in _spare)
        {
            if (ids.Find(id => !way.Spent.ContainsKey(id)) is not 0 and var oldest)
            {
                foreach (var state in ObjectModel.Step(way.State, write))
                {
                    yield return Moved(way with { Spent = way.Spent.Add(oldest, write) }, state);
                }
            }
        }
    }

    /// <summary>Drops the spare writes that no way can use any more.</summary>
    private void Forget()
    {
        foreach (var (id, write) in _ways[0].Spent)
        {
            if (_ways.TrueForAll(way => way.Spent.ContainsKey(id)))
            {
                _spare[write].Remove(id);
                _ways = _ways.ConvertAll(way => way with { Spent = way.Spent.Remove(id) });
            }
        }

        foreach (var write in _spare.Keys.Where(write => write.On is not null && _ways.TrueForAll(way => ObjectModel.IsPast(way.State, write))).ToList())
        {
            _spare.Remove(write);
        }
    }

    /// <summary>One way in which things can have gone so far.</summary>
    /// <param name="State">Where it ends.</param>
    /// <param name="Placed">Which of the open operations have happened in it.</param>
    /// <param name="Spent">Which of the spare writes have.</param>
    /// <param name="Last">The last answered operation that changed the state, or told more of it.</param>
    private sealed record Way(State State, BigInteger Placed, ImmutableDictionary<long, Operation> Spent, Operation? Last);
}
