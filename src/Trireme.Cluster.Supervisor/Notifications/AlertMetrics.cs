using Trireme.Component.Metrics;

namespace Trireme.Cluster.Notifications;

/// <summary>Exports the built-in alerts, so that Prometheus rules agree with notifications.</summary>
internal sealed class AlertMetrics(MetricsRegistry registry)
{
    private readonly GaugeFamily _firing = registry.Gauge(
        "trireme_alert_firing",
        "1 while this server sees the alert.",
        "alert"
    );
    private readonly GaugeFamily _failing = registry.Gauge(
        "trireme_notification_failing_receivers",
        "Receivers to which this server has failed to send a pending notification."
    );

    public void Update(NotifierState? state)
    {
        if (state is null)
        {
            return;
        }

        _failing.With().Set(state.Receivers.Count(receiver => receiver.Failures > 0));
        foreach (var name in AlertRules.Names)
        {
            _firing.With(name).Set(state.Firing.Any(alert => alert.Name == name) ? 1 : 0);
        }
    }
}
