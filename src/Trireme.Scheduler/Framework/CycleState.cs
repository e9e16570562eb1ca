namespace Trireme.Scheduler.Framework;

/// <summary>What a plugin keeps for one pod's scheduling cycle.</summary>
internal interface ICycleStateData
{
    /// <summary>A copy on which pods can be added and removed without touching this one (preemption tries that on many nodes).</summary>
    ICycleStateData Clone();
}

/// <summary>The place of one plugin's data in every <see cref="CycleState"/>; made once per plugin type.</summary>
internal sealed class CycleStateKey<T>
    where T : class, ICycleStateData
{
    internal int Slot { get; } = CycleState.NextSlot();
}

/// <summary>The memory of one pod's scheduling cycle. Used by one thread at a time.</summary>
internal sealed class CycleState
{
    private static int s_slots;
    private ICycleStateData?[] _data = new ICycleStateData?[Volatile.Read(ref s_slots)];

    /// <summary>Filter plugins whose PreFilter said Skip; bit i stands for the i-th plugin of the framework.</summary>
    public ulong SkippedFilters { get; set; }

    /// <summary>Score plugins whose PreScore said Skip.</summary>
    public ulong SkippedScores { get; set; }

    public T? Read<T>(CycleStateKey<T> key)
        where T : class, ICycleStateData =>
        key.Slot < _data.Length ? (T?)_data[key.Slot] : null;

    public void Write<T>(CycleStateKey<T> key, T value)
        where T : class, ICycleStateData
    {
        if (key.Slot >= _data.Length)
        {
            Array.Resize(ref _data, key.Slot + 1);
        }

        _data[key.Slot] = value;
    }

    /// <summary>Becomes a copy of another.</summary>
    public void CopyFrom(CycleState other)
    {
        Array.Resize(ref _data, other._data.Length);
        for (var i = 0; i < _data.Length; i++)
        {
            // Most are empty on both sides, and storing is what costs.
            if (other._data[i] is not null || _data[i] is not null)
            {
                _data[i] = other._data[i]?.Clone();
            }
        }

        (SkippedFilters, SkippedScores) = (other.SkippedFilters, other.SkippedScores);
    }

    internal static int NextSlot() => Interlocked.Increment(ref s_slots) - 1;
}
