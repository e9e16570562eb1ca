using Trireme.Api.Models;
using Trireme.Client.Events;
using Trireme.Component.Metrics;

namespace Trireme.Ingress.Routing;

/// <summary>Reports that most requests of a route fail, and that they no longer do. Thread-safe.</summary>
/// <remarks>It counts and runs a timer only after a failure. Notifications and the timeline read its events.</remarks>
internal sealed class RouteHealth(string route, IEventRecorder events, MetricsRegistry metrics, TimeProvider time)
{
    private const int MinRequests = 3;
    private const int WindowsToChange = 3;

    private static readonly TimeSpan s_window = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_idle = TimeSpan.FromMinutes(5);

    // Events expire, and readers must be able to tell a lasting failure from an ingress that has died.
    private static readonly TimeSpan s_reminder = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private readonly GaugeFamily _gauge = metrics.Gauge(
        "trireme_ingress_route_failing",
        "1 while most requests of a route fail",
        "route"
    );

    private volatile ITimer? _timer;
    private string? _service;
    private int _requests;
    private int _failures;
    private int _contraryWindows;
    private long _requestedAt;
    private long? _reportedAt;

    /// <summary>The Ingress or route; null once it is gone.</summary>
    public IKubernetesObject? Regarding { get; set; }

    private bool IsFailing => _reportedAt is not null;

    public void Count(bool hasFailed, string? service)
    {
        if (!hasFailed && _timer is null)
        {
            return;
        }

        lock (_lock)
        {
            (_requests, _requestedAt) = (_requests + 1, time.GetTimestamp());
            if (hasFailed && Regarding is not null)
            {
                (_failures, _service) = (_failures + 1, service);
                _timer ??= time.CreateTimer(_ => Review(), null, s_window, s_window);
            }
        }
    }

    public void Remove()
    {
        lock (_lock)
        {
            Stop("The route is no longer served");
            Regarding = null;
        }
    }

    private void Review()
    {
        lock (_lock)
        {
            if (time.GetElapsedTime(_requestedAt) >= s_idle)
            {
                Stop("The route gets no more requests");
            }
            else if (_requests >= MinRequests)
            {
                CloseWindow();
            }

            if (_reportedAt is { } at && time.GetElapsedTime(at) >= s_reminder)
            {
                ReportFailing();
            }
        }
    }

    private void CloseWindow()
    {
        var mostlyFails = _failures > _requests / 2;
        (_requests, _failures) = (0, 0);
        _contraryWindows = mostlyFails == IsFailing ? 0 : _contraryWindows + 1;
        var hasChanged = _contraryWindows >= WindowsToChange;
        if (mostlyFails && hasChanged)
        {
            _contraryWindows = 0;
            ReportFailing();
        }
        else if (!mostlyFails && (hasChanged || !IsFailing))
        {
            Stop("Most requests succeed again");
        }
    }

    private void ReportFailing()
    {
        _reportedAt = time.GetTimestamp();
        _gauge.With(route).Set(1);
        var message = _service is null ? "Most requests fail" : $"Most requests to Service {_service} fail";
        events.Event(Regarding!, "Warning", "RouteFailing", message);
    }

    private void Stop(string message)
    {
        if (IsFailing)
        {
            _gauge.Remove(route);
            events.Event(Regarding!, "Normal", "RouteRecovered", message);
        }

        _timer?.Dispose();
        _timer = null;
        (_reportedAt, _requests, _failures, _contraryWindows) = (null, 0, 0, 0);
    }
}
