using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;
using Trireme.Component.Health;
using Trireme.Component.Metrics;

namespace Trireme.ApiServer.Health;

/// <summary>
/// Answers <c>/healthz</c>, <c>/livez</c> and <c>/readyz</c>. Liveness says that the process works and nothing of the store, else a supervisor would kill
/// servers that still answer reads when the quorum is lost; readiness says whether clients should come.
/// </summary>
internal sealed class ServerHealth(StoreProbe store, IReadOnlyList<HealthCheck> readiness, ILogger<ServerHealth> log)
{
    public const string IndicatorsPath = "/metrics/slis";

    private static readonly string[] s_endpoints = ["/healthz", "/livez", "/readyz"];

    private readonly List<HealthCheck> _live = [HealthCheck.Ping];
    private readonly List<HealthCheck> _ready = [HealthCheck.Ping, store.Check, .. readiness];

    /// <summary>Whether all checks of readiness hold now.</summary>
    public bool IsReady => _ready.TrueForAll(c => c.Check() is null);

    /// <summary>What each check said when a client last asked for its endpoint, and how often (KEP-3466): few series, for who scrapes often.</summary>
    public MetricsRegistry Indicators { get; } = new();

    /// <summary>Serves <c>/readyz?follow</c>; null answers it once.</summary>
    public ReadinessStream? Stream { get; init; }

    /// <summary>The paths that are answered here.</summary>
    public IEnumerable<string> Paths => s_endpoints.SelectMany(e => _ready.Select(c => $"{e}/{c.Name}").Prepend(e));

    public async Task HandleAsync(HttpContext http, RequestInfo info)
    {
        // A single check is answered below each endpoint, also where it does not count.
        var path = info.Path.TrimEnd('/');
        var checks = path == "/livez" ? _live : _ready;
        checks = s_endpoints.Contains(path) ? checks.ConvertAll(check => check.RecordedIn(Indicators, path[1..])) : checks;
        if (HealthEndpoint.TryRun(http.Request, checks) is not { } report)
        {
            await PageNotFound.WriteAsync(http);
            return;
        }

        if (!report.IsHealthy)
        {
            log.LogDebug("Health check {Path} failed: {Failures}", info.Path, string.Join("; ", report.Failures));
        }

        if (Stream is not null && report.IsHealthy && info.FollowsReadiness && IsBalancer(RequestContext.Of(http).User))
        {
            await Stream.WriteAsync(http.Response, () => IsReady);
            return;
        }

        await HealthEndpoint.WriteAsync(http.Response, report);
    }

    // The path is public and a stream takes no seat, so everybody else gets a single answer.
    private static bool IsBalancer(UserInfo user) => user.IsIn(ClusterIdentities.Supervisors) || user.NodeName is not null;
}
