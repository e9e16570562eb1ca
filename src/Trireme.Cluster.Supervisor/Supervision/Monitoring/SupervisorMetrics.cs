using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Component.Metrics;

namespace Trireme.Cluster.Supervision.Monitoring;

/// <summary>The supervisor's metrics. A value that is not known has no sample, so that it cannot look healthy.</summary>
internal sealed class SupervisorMetrics(MetricsRegistry registry, TimeProvider time)
{
    private readonly GaugeFamily _restarts = registry.Total(
        "trireme_supervisor_restarts_total",
        "Restarts of a component by this supervisor.",
        "component"
    );
    private readonly GaugeFamily _up = registry.Gauge(
        "trireme_supervisor_component_up",
        "1 while the component's process runs.",
        "component"
    );
    private readonly GaugeFamily _failingLoops = registry.Gauge(
        "trireme_supervisor_failing_loops",
        "Supervisor loops that failed within the last minute."
    );
    private readonly GaugeFamily _margin = registry.Gauge(
        "trireme_etcd_quorum_margin",
        "Voting etcd members that can still fail; negative without a quorum."
    );
    private readonly GaugeFamily _snapshotAge = registry.Gauge(
        "trireme_snapshot_age_seconds",
        "Age of the cluster's newest snapshot."
    );
    private readonly GaugeFamily _paused = registry.Gauge("trireme_automation_paused", "1 while automation is paused.");
    private readonly GaugeFamily _locked = registry.Gauge(
        "trireme_disruption_lock_held",
        "1 while a disruptive action runs anywhere in the cluster."
    );
    private readonly GaugeFamily _waiters = registry.Gauge(
        "trireme_disruption_waiters",
        "Disruptive actions that wait for permission."
    );

    public void Update(
        SupervisorResponse supervisor,
        IReadOnlyList<EtcdMember>? members,
        DateTimeOffset? lastSnapshot,
        AutomationStatus? automation
    )
    {
        _up.Clear();
        foreach (var component in supervisor.Components)
        {
            _restarts.With(component.Name).Set(component.Restarts);
            _up.With(component.Name).Set(component.State == ComponentStatus.Running ? 1 : 0);
        }

        Set(_failingLoops, supervisor.Faults.Count);
        Set(_margin, members is null ? null : Quorum.Of(members).Margin);
        Set(_snapshotAge, (time.GetUtcNow() - lastSnapshot)?.TotalSeconds);
        Set(_paused, automation is null ? null : Convert.ToDouble(automation.Paused is not null));
        Set(_locked, automation is null ? null : Convert.ToDouble(automation.Holder is not null));
        Set(_waiters, automation?.Waiters.Count);
    }

    private static void Set(GaugeFamily family, double? value)
    {
        if (value is { } known)
        {
            family.With().Set(known);
        }
        else
        {
            family.Clear();
        }
    }
}
