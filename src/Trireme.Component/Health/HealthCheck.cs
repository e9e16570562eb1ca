using Trireme.Component.Metrics;

namespace Trireme.Component.Health;

/// <summary>One named condition of a component's health.</summary>
/// <param name="Name">Path segment and name in the verbose report, for example <c>etcd</c> or <c>poststarthook/bootstrap</c>.</param>
/// <param name="Check">Null when the condition holds, else why it does not. Must answer at once, from what is already known.</param>
public sealed record HealthCheck(string Name, Func<string?> Check)
{
    /// <summary>Holds whenever the process can answer at all.</summary>
    public static HealthCheck Ping { get; } = new("ping", static () => null);

    /// <summary>The same check, which also records its results for <c>/metrics/slis</c>.</summary>
    public HealthCheck RecordedIn(MetricsRegistry indicators, string endpoint) => new(Name, () =>
    {
        var why = Check();
        indicators.Gauge("kubernetes_healthcheck", "Whether a health check passed when it last ran.", "name", "type").With(Name, endpoint).Set(why is null ? 1 : 0);
        indicators.Counter("kubernetes_healthchecks_total", "Number of health checks, by result.", "name", "status", "type")
            .With(Name, why is null ? "success" : "error", endpoint).Increment();
        return why;
    });
}
