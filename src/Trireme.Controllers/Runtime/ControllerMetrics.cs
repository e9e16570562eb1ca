using Trireme.Component.Metrics;
using Trireme.Primitives;

namespace Trireme.Controllers.Runtime;

/// <summary>Figures of the control loops, in upstream's names where they have one.</summary>
internal sealed class ControllerMetrics(MetricsRegistry registry)
{
    private readonly CounterFamily _reconciles =
        registry.Counter("controller_runtime_reconcile_total", "Reconciliations per controller and result", "controller", "result");

    private readonly HistogramFamily _duration =
        registry.Histogram("workqueue_work_duration_seconds", "How long processing an item took", MetricsRegistry.LatencyBuckets, "name");

    private readonly Counter _nodeFailures =
        registry.Counter("trireme_node_failures_total", "Node failures that peers and heartbeats confirmed").With();

    private readonly Counter _fastEvictions =
        registry.Counter("trireme_failover_evictions_total", "Pods evicted early from a failed node").With();

    private readonly CounterFamily _moves =
        registry.Counter("trireme_rebalancing_moves_total", "Replica moves, completed or abandoned", "result");

    private readonly GaugeFamily _leader =
        registry.Gauge("leader_election_master_status", "1 while this process leads, 0 while it is on standby", "name");

    /// <summary>Shows how full a controller's queue is, and how much has gone through it.</summary>
    public void Follow<T>(string controller, WorkQueue<T> queue)
        where T : notnull
    {
        var depth = registry.Gauge("workqueue_depth", "Current depth of workqueue", "name").With(controller);
        var adds = registry.Total("workqueue_adds_total", "Total number of adds handled by workqueue", "name").With(controller);
        var retries = registry.Total("workqueue_retries_total", "Total number of retries handled by workqueue", "name").With(controller);
        var waited = registry.Histogram("workqueue_queue_duration_seconds", "How long in seconds an item stays in workqueue before being requested", MetricsRegistry.LatencyBuckets, "name")
            .With(controller);
        queue.Waited = time => waited.Observe(time.TotalSeconds);
        registry.OnScrape(() =>
        {
            depth.Set(queue.Count);
            adds.Set(queue.Added);
            retries.Set(queue.Retried);
        });
    }

    public void CountNodeFailure() => _nodeFailures.Increment();

    public void CountFastEviction() => _fastEvictions.Increment();

    /// <summary>Counts one move of the rebalancing controller.</summary>
    public void CountMove(string result) => _moves.With(result).Increment();

    /// <summary>Counts one reconciliation.</summary>
    public void Observe(string controller, bool succeeded, TimeSpan duration)
    {
        _reconciles.With(controller, succeeded ? "success" : "error").Increment();
        _duration.With(controller).Observe(duration.TotalSeconds);
    }

    /// <summary>Says whether this process leads.</summary>
    public void SetLeading(string lease, bool leading) => _leader.With(lease).Set(leading ? 1 : 0);
}
