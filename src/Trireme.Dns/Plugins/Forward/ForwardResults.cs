namespace Trireme.Dns.Plugins.Forward;

/// <summary>Judges a group of upstream servers by the queries that clients sent. Thread-safe.</summary>
internal sealed class ForwardResults(TimeProvider time)
{
    // One broken domain is not the servers' fault.
    private const int MinFailedNames = 3;

    private static readonly TimeSpan s_minDuration = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_memory = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly HashSet<string> _failedNames = [];
    private bool _hasAnswered;
    private long _firstFailure;
    private long _lastFailure;

    private bool HasRecentFailure => _failedNames.Count > 0 && time.GetElapsedTime(_lastFailure) < s_memory;

    /// <summary>Servers that never answered do not count, because that is normal in an offline cluster.</summary>
    /// <param name="areAllDown">Whether no server responds at all.</param>
    public bool IsFailing(bool areAllDown)
    {
        lock (_lock)
        {
            var staysDown = areAllDown && _failedNames.Count > 0 && time.GetElapsedTime(_firstFailure) >= s_minDuration;
            var keepsFailing =
                HasRecentFailure
                && _failedNames.Count >= MinFailedNames
                && time.GetElapsedTime(_firstFailure, _lastFailure) >= s_minDuration;
            return _hasAnswered && (staysDown || keepsFailing);
        }
    }

    public void Answered()
    {
        lock (_lock)
        {
            _hasAnswered = true;
            _failedNames.Clear();
        }
    }

    public void Failed(string name)
    {
        lock (_lock)
        {
            _lastFailure = time.GetTimestamp();
            _firstFailure = _failedNames.Count == 0 ? _lastFailure : _firstFailure;
            if (_failedNames.Count < MinFailedNames)
            {
                _failedNames.Add(name);
            }
        }
    }
}
