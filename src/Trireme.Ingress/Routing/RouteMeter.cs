using Trireme.Component.Metrics;

namespace Trireme.Ingress.Routing;

/// <summary>The metrics of one Ingress or route. They appear with its first request, and go with it.</summary>
/// <param name="metrics">Of the process.</param>
/// <param name="route"><c>KIND/NAMESPACE/NAME</c>.</param>
internal sealed class RouteMeter(MetricsRegistry metrics, string route)
{
    private static readonly string[] s_codes = ["1xx", "2xx", "3xx", "4xx", "5xx"];

    private readonly CounterFamily _requests = metrics.Counter("trireme_ingress_requests_total", "Number of requests, by route and status class", "route", "code");
    private readonly CounterFamily _retries = metrics.Counter("trireme_ingress_retries_total", "Number of retries, by route", "route");
    private readonly CounterFamily _unmirrored = metrics.Counter("trireme_ingress_unmirrored_total", "Number of dropped mirror requests, by route", "route");
    private readonly HistogramFamily _durations = metrics.Histogram(
        "trireme_ingress_request_duration_seconds", "Request duration in seconds, by route", MetricsRegistry.LatencyBuckets, "route");

    private readonly Counter?[] _byCode = new Counter?[s_codes.Length];
    private Histogram? _duration;
    private volatile bool _isGone;

    public string Route => route;

    /// <summary>Null for the requests that match no route.</summary>
    public RouteHealth? Health { get; init; }

    public void Count(int status, TimeSpan took)
    {
        if (!_isGone)
        {
            var code = Math.Clamp(status / 100, 1, s_codes.Length) - 1;
            (_byCode[code] ??= _requests.With(route, s_codes[code])).Increment();
            (_duration ??= _durations.With(route)).Observe(took.TotalSeconds);
        }
    }

    public void CountRetry() => Increment(_retries);

    public void CountUnmirrored() => Increment(_unmirrored);

    public void Remove()
    {
        _isGone = true;
        Health?.Remove();
        Array.ForEach(s_codes, code => _requests.Remove(route, code));
        _retries.Remove(route);
        _unmirrored.Remove(route);
        _durations.Remove(route);
    }

    private void Increment(CounterFamily family)
    {
        if (!_isGone)
        {
            family.With(route).Increment();
        }
    }
}
