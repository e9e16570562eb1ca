using System.Diagnostics.CodeAnalysis;

namespace Trireme.Primitives;

/// <summary>A table of bounded size, out of which falls what nobody has asked for. Not thread-safe.</summary>
/// <remarks>Two generations: what is found in the older one moves up, and when the younger is full the older is forgotten.</remarks>
/// <param name="capacity">Entries at most. Half as many, the last that were set or found, are always there.</param>
/// <param name="comparer">Of the keys; null for their own equality.</param>
public sealed class RecentlyUsed<TKey, TValue>(int capacity, IEqualityComparer<TKey>? comparer = null)
    where TKey : notnull
{
    private Dictionary<TKey, TValue> _young = new(comparer);
    private Dictionary<TKey, TValue> _old = new(comparer);

    /// <summary>Adds or replaces an entry.</summary>
    public void Set(TKey key, TValue value)
    {
        _young[key] = value;
        if (_young.Count >= capacity / 2)
        {
            DropUnused();
        }
    }

    /// <summary>Starts a new generation, which drops the entries that were not used in the present one.</summary>
    public void DropUnused()
    {
        (_young, _old) = (_old, _young);
        _young.Clear();
    }

    /// <summary>Finds an entry, which counts as using it.</summary>
    public bool TryGet(TKey key, [MaybeNullWhen(false)] out TValue value) => _young.TryGetValue(key, out value) || (_old.Remove(key, out value) && Keep(key, value));

    /// <summary>The same by another form of the key, such as a span.</summary>
    /// <exception cref="InvalidOperationException">The comparer does not know that form.</exception>
    public bool TryGetBy<TOther>(TOther key, [MaybeNullWhen(false)] out TValue value)
        where TOther : notnull, allows ref struct =>
        _young.GetAlternateLookup<TOther>().TryGetValue(key, out value) || (_old.GetAlternateLookup<TOther>().Remove(key, out var own, out value) && Keep(own, value));

    private bool Keep(TKey key, TValue value)
    {
        Set(key, value);
        return true;
    }
}
