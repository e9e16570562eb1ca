namespace Trireme.EndToEnd.Traffic;

/// <summary>The longest time between two successes. Thread-safe.</summary>
internal sealed class Gaps
{
    private readonly Lock _lock = new();
    private long _last = TimeProvider.System.GetTimestamp();
    private TimeSpan _longest;

    public void Succeeded()
    {
        lock (_lock)
        {
            (_longest, _last) = (Longest(), TimeProvider.System.GetTimestamp());
        }
    }

    /// <summary>The longest since the last call, one that is still open included.</summary>
    public TimeSpan Take()
    {
        lock (_lock)
        {
            (var longest, _longest) = (Longest(), TimeSpan.Zero);
            return longest;
        }
    }

    private TimeSpan Longest() => TimeProvider.System.GetElapsedTime(_last) is var open && open > _longest ? open : _longest;
}
