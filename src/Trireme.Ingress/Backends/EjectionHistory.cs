namespace Trireme.Ingress.Backends;

internal enum ReplicaChange
{
    Ejected,

    /// <summary>Ejected so soon after the last event that it gets none.</summary>
    EjectedAgain,

    /// <summary>It still fails about a minute after its first ejection.</summary>
    Failing,
    Recovered,
}

/// <summary>Decides what is reported about a replica's ejections, and how often.</summary>
internal sealed class EjectionHistory
{
    private static readonly TimeSpan s_lasting = TimeSpan.FromSeconds(50);
    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(5);

    private TimeSpan _nextEjected;
    private TimeSpan? _nextFailing;
    private bool _isFailing;

    public ReplicaChange Eject(TimeSpan now)
    {
        _nextFailing ??= now + s_lasting;
        if (now < _nextEjected)
        {
            return ReplicaChange.EjectedAgain;
        }

        _nextEjected = now + s_interval;
        return ReplicaChange.Ejected;
    }

    /// <summary>Whether a failure at this time is to be reported as a lasting one.</summary>
    public bool TakeFailing(TimeSpan failedAt)
    {
        var isDue = failedAt >= _nextFailing;
        if (isDue)
        {
            (_isFailing, _nextFailing) = (true, failedAt + s_interval);
        }

        return isDue;
    }

    /// <summary>Ends the series of ejections, and returns whether it was reported as lasting.</summary>
    public bool Recover()
    {
        var wasFailing = _isFailing;
        (_isFailing, _nextFailing) = (false, null);
        return wasFailing;
    }
}
