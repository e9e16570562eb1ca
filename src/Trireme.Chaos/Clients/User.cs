using System.Collections.Concurrent;
using Trireme.Chaos.Histories;

namespace Trireme.Chaos.Clients;

/// <summary>A client that works as controllers do: it looks at an object, and then changes it on the ground of what it saw last, however old that is by now.</summary>
/// <remarks>One caller at a time may choose; anybody may tell it answers.</remarks>
internal sealed class User(string name, Door door, Recorder recorder, Random random)
{
    private readonly ConcurrentDictionary<string, Item?> _seen = new();
    private string _focus = Wire.LeaseName;

    public string Name => name;

    public Door Door => door;

    /// <summary>A read of the newest state; with a limit, the first page of a list.</summary>
    public (Operation Draft, int Limit) ChooseRead()
    {
        _focus = Wire.Names[random.Next(Wire.Names.Count)];
        return _focus == Wire.LeaseName || random.Next(4) > 0
            ? (recorder.Draft(name, Verb.Get, _focus), 0)
            : (recorder.Draft(name, Verb.List) with { Filtered = random.Next(3) == 0 }, random.Next(3) == 0 ? random.Next(2, 5) : 0);
    }

    /// <summary>A read that a cache may answer.</summary>
    public Operation ChooseStaleRead()
    {
        var read = _focus != Wire.LeaseName && random.Next(2) == 0 ? recorder.Draft(name, Verb.Get, _focus) : recorder.Draft(name, Verb.List) with { Filtered = random.Next(3) == 0 };
        return random.Next(2) == 0 && recorder.Newest is > 0 and var newest ? read with { Freshness = Freshness.NotOlderThan, Asked = newest } : read with { Freshness = Freshness.Any };
    }

    /// <summary>A write to the object that it has read last.</summary>
    public Operation ChooseWrite()
    {
        var seen = _seen.GetValueOrDefault(_focus);
        var (verb, on, byUid) = (seen, random.Next(100)) switch
        {
            _ when _focus == Wire.LeaseName => (seen is null ? Verb.Patch : Verb.Update, seen, false),
            (null, < 60) => (Verb.Create, null, false),
            (null, < 85) => (Verb.Apply, null, false),
            (null, < 95) => (Verb.Patch, null, false),
            (null, _) => (Verb.Delete, null, false),
            ({ Terminating: true }, _) when random.Next(2) == 0 => (Verb.Finalize, seen, false),
            (_, < 38) => (Verb.Update, seen, false),
            (_, < 50) => (Verb.Patch, null, false),
            (_, < 58) => (Verb.Patch, seen, false),
            (_, < 66) => (Verb.JsonPatch, null, false),
            (_, < 70) => (Verb.JsonPatch, seen, false),
            (_, < 82) => (Verb.Apply, null, false),
            (_, < 85) => (Verb.Create, null, false),
            (_, < 90) => (Verb.Delete, null, false),
            (_, < 95) => (Verb.Delete, seen, false),
            _ => (Verb.Delete, seen, true),
        };
        var draft = recorder.Draft(name, verb, _focus);
        return draft with { On = on, ByUid = byUid, Selected = draft.Stores && random.Next(2) == 0 };
    }

    public void Learn(Operation ended)
    {
        foreach (var item in ended.Items ?? [])
        {
            _seen[item.Name] = item;
        }

        if (ended is { Name: { } about, Outcome: Outcome.Done or Outcome.NotFound })
        {
            _seen[about] = ended.Item;
        }
    }
}
