using Trireme.Chaos.Evidence;
using Trireme.Chaos.Histories;

namespace Trireme.Chaos.Tests.Histories;

/// <summary>A history that is told by hand: each entry has ended before the next begins.</summary>
internal sealed class Story
{
    public List<Entry> Entries { get; } = [];

    public IEnumerable<string> Broken => History.Check(Entries).Where(i => i.Verdict == Verdict.Broken).Select(i => i.Name);

    public Invariant this[string name] => History.Check(Entries).Single(i => i.Name == name);

    /// <summary>A write that is acknowledged with that version.</summary>
    public Item Write(string name, long version, bool selected = true, Item? on = null, bool final = false)
    {
        var item = new Item(name, version, $"uid-{name}", Entries.Count + 1, selected);
        Ask(on is null ? Verb.Apply : Verb.Update, name, o => o with { Item = item, On = on, Selected = selected, Final = final });
        return item;
    }

    public Operation Get(string name, Item? item, Func<Operation, Operation>? change = null) =>
        Ask(Verb.Get, name, o => (change ?? (same => same))(o with { Item = item, Outcome = item is null ? Outcome.NotFound : Outcome.Done }));

    /// <summary>A list that asks for any version, unless it is changed.</summary>
    public Operation List(long version, Item[] items, Func<Operation, Operation>? change = null) =>
        Ask(Verb.List, null, o => (change ?? (same => same))(o with { Version = version, Items = items, Freshness = Freshness.Any }));

    public Operation Ask(Verb verb, string? name, Func<Operation, Operation>? change = null)
    {
        var id = Entries.Count + 1;
        var operation = new Operation { Id = id, Client = "client", Entrance = "one", Resource = "configmaps", Verb = verb, Name = name, From = id, To = id + 0.5, Outcome = Outcome.Done };
        Entries.Add(change?.Invoke(operation) ?? operation);
        return (Operation)Entries[^1];
    }

    /// <summary>A watcher lists nothing at version 1, is told these, and ends so many seconds later.</summary>
    public void Watch(bool filtered, double lingers, params (NoticeKind Kind, Item Item)[] events)
    {
        var notice = new Notice { Client = "watcher", Entrance = "one", Resource = "configmaps", Kind = NoticeKind.Listed, Filtered = filtered, Version = 1, At = Entries.Count + 1 };
        Entries.AddRange([notice with { Items = [] }, notice with { Kind = NoticeKind.Opened }]);
        Entries.AddRange(events.Select(e => notice with
        {
            Kind = e.Kind, Version = e.Item.Version, Name = e.Kind == NoticeKind.Bookmark ? null : e.Item.Name, Item = e.Kind is NoticeKind.Added or NoticeKind.Modified ? e.Item : null,
        }));
        Entries.Add(notice with { Kind = NoticeKind.Ended, At = notice.At + lingers });
    }
}
