namespace Trireme.Chaos.Histories;

/// <summary>Something happened to an object at a version.</summary>
/// <param name="name">Of the object.</param>
/// <param name="version">The resourceVersion.</param>
/// <param name="witness">Who was the first to learn of it.</param>
internal sealed class Change(string name, long version, Entry witness)
{
    public string Name => name;

    public long Version => version;

    public Entry Witness => witness;

    /// <summary>What the object became; null when it went, or when it is only known to have left the selection.</summary>
    public Item? Item { get; set; }

    /// <summary>Whether a watch without a selector told of its deletion.</summary>
    public bool Gone { get; set; }

    /// <summary>The list of the greatest version that shows it.</summary>
    public Operation? LastList { get; set; }
}

/// <summary>Changes in the order of their versions, and in that in which they became known.</summary>
internal sealed class Changes
{
    private readonly List<Change> _byVersion = [];

    // Each that had the greatest version when it became known.
    private readonly List<Change> _records = [];

    /// <summary>They come in the order in which they became known, and so nearly in that of their versions.</summary>
    public void Add(Change change)
    {
        _byVersion.Insert(CountUpTo(change.Version), change);
        if (_records.Count == 0 || _records[^1].Version < change.Version)
        {
            _records.Add(change);
        }
    }

    /// <summary>The last one up to a version.</summary>
    public Change? AsOf(long version) => CountUpTo(version) is > 0 and var count ? _byVersion[count - 1] : null;

    /// <summary>Those above one version, up to and with another.</summary>
    public IEnumerable<Change> Between(long after, long through)
    {
        for (var i = CountUpTo(after); i < _byVersion.Count && _byVersion[i].Version <= through; i++)
        {
            yield return _byVersion[i];
        }
    }

    /// <summary>The newest of which anybody knew before a time.</summary>
    public Change? KnownBefore(double time) => Count(_records, change => change.Witness.Time.To < time) is > 0 and var count ? _records[count - 1] : null;

    /// <summary>How many pass a test that holds up to some place, and not behind it.</summary>
    private static int Count(List<Change> changes, Func<Change, bool> holds)
    {
        var (low, high) = (0, changes.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = holds(changes[middle]) ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    private int CountUpTo(long version) => Count(_byVersion, change => change.Version <= version);
}

/// <summary>All that anybody has learnt of one resource, by whatever request or event. There may have been changes of which nobody has.</summary>
internal sealed class Ledger
{
    private readonly Dictionary<string, Changes> _byName = [];
    private readonly Dictionary<long, Operation> _writes;

    /// <param name="entries">Those of one resource.</param>
    public Ledger(IReadOnlyList<Entry> entries)
    {
        Entries = entries;
        Operations = [.. entries.OfType<Operation>()];
        _writes = Operations.Where(o => o.Stores).ToDictionary(o => o.Id);
        foreach (var entry in entries.OrderBy(entry => entry.Time.To))
        {
            if (entry is Notice { Kind: NoticeKind.Deleted, Name: { } name })
            {
                Learn(entry, name, entry.Version, null);
            }

            foreach (var item in (entry.Items ?? []).Append(entry.Item).Append((entry as Operation)?.On).OfType<Item>())
            {
                Learn(entry, item.Name, item.Version, item);
            }
        }

        Names = [.. _byName.Keys.Union(Operations.Select(o => o.Name).OfType<string>()).Order(StringComparer.Ordinal)];
        Lists = [.. Operations.Where(o => o is { Verb: Verb.List, Outcome: Outcome.Done }).OrderBy(list => list.Version)];
    }

    public IReadOnlyList<Entry> Entries { get; }

    public IReadOnlyList<Operation> Operations { get; }

    /// <summary>The pages that were answered, in the order of their versions.</summary>
    public IReadOnlyList<Operation> Lists { get; }

    public IReadOnlyList<string> Names { get; }

    public Changes All { get; } = new();

    /// <summary>Those who saw something else at a version than its first witness.</summary>
    public List<(Change Change, Entry Other)> Disputes { get; } = [];

    public Changes Of(string name) => _byName.GetValueOrDefault(name) ?? new();

    /// <summary>The request behind an <see cref="Item.Write"/>.</summary>
    public Operation? Write(long id) => _writes.GetValueOrDefault(id);

    private void Learn(Entry entry, string name, long version, Item? item)
    {
        if (!_byName.TryGetValue(name, out var changes))
        {
            _byName[name] = changes = new();
        }

        if (changes.AsOf(version) is not { } change || change.Version != version)
        {
            change = new Change(name, version, entry);
            changes.Add(change);
            All.Add(change);
        }

        var gone = item is null && !entry.Filtered;
        if (item is null ? gone && change.Item is not null : change.Gone || change.Item is not null && change.Item != item)
        {
            Disputes.Add((change, entry));
            return;
        }

        change.Item ??= item;
        change.Gone |= gone;
        if (entry is Operation { Verb: Verb.List } list && list.Version > (change.LastList?.Version ?? 0))
        {
            change.LastList = list;
        }
    }
}
