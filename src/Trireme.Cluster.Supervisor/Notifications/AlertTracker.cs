namespace Trireme.Cluster.Notifications;

/// <summary>Debounces observations. Without an observation an alert neither starts nor ends.</summary>
internal sealed class AlertTracker(TimeProvider time)
{
    /// <summary>How long a problem must be gone, so that flapping is one alert.</summary>
    public static readonly TimeSpan ResolveDelay = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, Alert> _firing = [];
    private Dictionary<(string Name, bool IsProblem), long> _since = [];

    public Alert[] Firing { get; private set; } = [];

    /// <summary>Names of the alerts whose problem is known to be absent.</summary>
    public string[] Clear { get; private set; } = [];

    public void Update(IEnumerable<Observation> observations)
    {
        var before = _since;
        var clear = new List<string>();
        _since = [];
        foreach (var (name, severity, problem, delay) in observations)
        {
            var key = (name, problem is not null);
            _since[key] = before.GetValueOrDefault(key, time.GetTimestamp());
            var lasted = time.GetElapsedTime(_since[key]);
            if (problem is null && lasted >= ResolveDelay)
            {
                _firing.Remove(name);
                clear.Add(name);
            }
            else if (problem is not null && lasted >= delay)
            {
                var since = _firing.GetValueOrDefault(name)?.Since ?? time.GetUtcNow() - lasted;
                _firing[name] = new Alert(name, severity, problem, since);
            }
        }

        (Firing, Clear) = ([.. _firing.Values], [.. clear]);
    }
}
