using Trireme.Component.Metrics;

namespace Trireme.ApiServer.Authz;

/// <summary>What is counted of authorization webhooks, by their names; it outlives a change of their configuration.</summary>
internal sealed class WebhookAuthorizerMetrics(MetricsRegistry metrics)
{
    public CounterFamily Calls { get; } = metrics.Counter("apiserver_authorization_webhook_evaluations_total", "Calls of an authorization webhook, by how they ended.", "name", "result");

    public HistogramFamily Seconds { get; } = metrics.Histogram(
        "apiserver_authorization_webhook_duration_seconds", "How long calls of an authorization webhook took, in seconds.", MetricsRegistry.LatencyBuckets, "name", "result");

    public CounterFamily PassedOver { get; } = metrics.Counter(
        "apiserver_authorization_webhook_evaluations_fail_open_total", "Questions that went on to the next authorizer because a webhook failed.", "name");

    public CounterFamily Excluded { get; } = metrics.Counter(
        "apiserver_authorization_match_condition_exclusions_total", "Questions that match conditions kept from a webhook.", "type", "name");

    public CounterFamily ConditionErrors { get; } = metrics.Counter(
        "apiserver_authorization_match_condition_evaluation_errors_total", "Questions for which a webhook's match conditions could not be evaluated.", "type", "name");

    public CounterFamily Decisions { get; } = metrics.Counter("apiserver_authorization_decisions_total", "What a webhook has allowed and denied.", "type", "name", "decision");
}
