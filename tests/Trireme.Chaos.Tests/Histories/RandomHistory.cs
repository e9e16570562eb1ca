using Trireme.Chaos.Histories;

namespace Trireme.Chaos.Tests.Histories;

/// <summary>Histories of one object, made by a server that is written without a look at the checker's model.</summary>
/// <param name="seed">Of all choices.</param>
/// <param name="errs">How often the server goes by an old state, or forgets what it has acknowledged.</param>
/// <param name="silence">How often a write at that step gets no answer.</param>
internal sealed class RandomHistory(int seed, double errs, Func<int, double> silence)
{
    private static readonly Verb[] s_verbs = [Verb.Get, Verb.Get, Verb.Create, Verb.Update, Verb.Update, Verb.Patch, Verb.Apply, Verb.Delete, Verb.Delete, Verb.Finalize];

    private readonly Random _random = new(seed);
    private readonly List<Operation> _operations = [];
    private readonly List<Item?> _states = [null];

    /// <summary>Step n takes effect at second n, if at all.</summary>
    public List<Operation> Make(int steps)
    {
        var held = _random.Next(2) == 0;
        for (var step = 1; step <= steps; step++)
        {
            var from = step - _random.Next(3);
            var seen = _operations.TakeLast(8).Where(o => o.To < from && o.Item is not null).Select(o => o.Item).TakeLast(2).ToArray();
            var on = seen.Length == 0 ? null : seen[_random.Next(seen.Length)];
            var verb = s_verbs[_random.Next(s_verbs.Length)] switch
            {
                Verb.Update or Verb.Finalize when on is null => Verb.Apply,
                Verb.Finalize when !on!.Terminating => Verb.Update,
                var any => any,
            };
            on = verb is Verb.Update or Verb.Finalize || verb is Verb.Patch or Verb.Delete && _random.Next(2) == 0 ? on : null;
            var asked = new Operation
            {
                Id = step, Client = "client", Entrance = "one", Resource = "configmaps", Name = "a", Verb = verb, From = from, To = step + _random.Next(3),
                On = on, ByUid = verb == Verb.Delete && on is not null && _random.Next(2) == 0, Held = held, Selected = _random.Next(2) == 0,
            };
            var chance = silence(step);
            if (_random.NextDouble() >= chance)
            {
                _operations.Add(Serve(asked));
            }
            else
            {
                // It may take effect after its client has given up.
                _operations.Add(asked with { To = from });
                if (_random.NextDouble() > chance - 0.01)
                {
                    Serve(asked);
                }
            }
        }

        return _operations;
    }

    private Operation Serve(Operation asked)
    {
        var now = _random.NextDouble() < errs ? _states[_random.Next(_states.Count)] : _states[^1];
        var written = now is null ? new Item("a", asked.Id, $"uid-{asked.Id}", asked.Id, asked.Selected, asked.Held) : now with { Version = asked.Id, Write = asked.Id, Selected = asked.Selected };
        var (outcome, next) = asked switch
        {
            { Verb: Verb.Create } when now is not null => (Outcome.AlreadyExists, now),
            { Verb: Verb.Create or Verb.Apply } => (Outcome.Done, written),
            _ when now is null => (Outcome.NotFound, now),
            { Verb: Verb.Get } => (Outcome.Done, now),
            { On: { } on } when (asked.ByUid ? on.Uid != now.Uid : on.Version != now.Version) => (Outcome.Conflict, now),
            { Verb: Verb.Delete } when now.Held => (Outcome.Done, now.Terminating ? now : now with { Version = asked.Id, Terminating = true }),
            { Verb: Verb.Delete or Verb.Finalize } => (Outcome.Done, null),
            _ => (Outcome.Done, written),
        };
        if (next != now && _random.NextDouble() >= errs)
        {
            _states.Add(next);
        }

        return asked with { Outcome = outcome, Item = outcome == Outcome.Done ? next : null };
    }
}
