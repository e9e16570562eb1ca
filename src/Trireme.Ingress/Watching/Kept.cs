namespace Trireme.Ingress.Watching;

/// <summary>What outlives one plan because it is dear or has state, and goes when a plan has not asked for it. For the planning loop alone.</summary>
internal sealed class Kept<TKey, TValue>(Func<TKey, TValue> make, Action<TKey, TValue>? drop = null)
    where TKey : notnull
{
    private readonly Dictionary<TKey, TValue> _values = [];
    private readonly HashSet<TKey> _asked = [];

    public TValue this[TKey key]
    {
        get
        {
            _asked.Add(key);
            return _values.TryGetValue(key, out var value) ? value : _values[key] = make(key);
        }
    }

    /// <summary>Drops what was not asked for since the last time.</summary>
    public void Sweep()
    {
        foreach (var (key, value) in _values.Where(v => !_asked.Contains(v.Key)).ToList())
        {
            _values.Remove(key);
            drop?.Invoke(key, value);
        }

        _asked.Clear();
    }
}
