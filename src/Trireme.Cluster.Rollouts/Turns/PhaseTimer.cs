namespace Trireme.Cluster.Turns;

/// <summary>Times the current phase on this server's monotonic clock. A new conductor starts from zero.</summary>
internal sealed class PhaseTimer(TimeProvider time)
{
    private string? _phase;
    private long _started;
    private long? _heldSince;

    public TimeSpan Elapsed => time.GetElapsedTime(_started);

    public void Observe(string phase)
    {
        if (phase != _phase)
        {
            _phase = phase;
            Restart();
        }
    }

    public void Restart() => (_started, _heldSince) = (time.GetTimestamp(), null);

    /// <summary>Whether a condition has been true at every call for this long.</summary>
    public bool HasHeld(bool condition, TimeSpan duration)
    {
        _heldSince = condition ? _heldSince ?? time.GetTimestamp() : null;
        return _heldSince is { } since && time.GetElapsedTime(since) >= duration;
    }
}
