namespace Trireme.Cluster.Notifications;

/// <summary>Debounces observations. Without an observation an alert neither starts nor ends.</summary>
internal sealed class AlertTracker(TimeProvider time)
{
    /// <summary>How long a problem must be gone, so that flapping is one alert.</summary>
    public static readonly TimeSpan ResolveDelay = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, Alert> _firing = [];
    private Dictionary<(string Key, bool IsProblem), long> _since = [];

    public Alert[] Firing { get; private set; } = [];

    /// <summary>Keys of the alerts whose problem is known to be absent. A name covers all its other subjects.</summary>
    public string[] Clear { get; private set; } = [];

    public void Update(IEnumerable<Observation> observations)
    {
        var before = _since;
        var clear = new List<string>();
        _since = [];
        foreach (var observation in observations)
        {
            var (name, severity, problem, delay) = observation;
            var key = (observation.Key, problem is not null);
            _since[key] = before.GetValueOrDefault(key, time.GetTimestamp());
            var lasted = time.GetElapsedTime(_since[key]);
            if (problem is null && lasted >= ResolveDelay)
            {
                _firing.Remove(observation.Key);
                clear.Add(observation.Key);
            }
            else if (problem is not null && lasted >= delay)
            {
                var since = _firing.GetValueOrDefault(observation.Key)?.Since
                    ?? observation.Since
                    ?? time.GetUtcNow() - lasted;
                _firing[observation.Key] = new Alert(name, severity, problem, since)
                {
                    Subject = observation.Subject,
                    Failing = observation.Failing,
                };
            }
        }

        foreach (var (key, alert) in _firing)
        {
            if (clear.Contains(alert.Name) && !_since.ContainsKey((key, true)))
            {
                _firing.Remove(key);
            }
        }

        (Firing, Clear) = ([.. _firing.Values], [.. clear]);
    }
}
