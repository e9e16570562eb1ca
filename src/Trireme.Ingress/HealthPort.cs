using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Trireme.Component.Health;
using Trireme.Component.Metrics;
using Trireme.Ingress.Scheduling;
using Trireme.Ingress.Serving;

namespace Trireme.Ingress;

/// <summary>Where the machine's load balancer asks whether it may hold the addresses, and where the metrics are.</summary>
/// <remarks>Other ingress controllers use the same port on a node's network. So it is taken only when needed, and the process lives on without it.</remarks>
internal sealed class HealthPort(int port, Func<string?> whyNotReady, MetricsRegistry metrics, ILoggerFactory loggers, TimeProvider time)
{
    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(5);

    private readonly HealthCheck[] _liveness = [HealthCheck.Ping];
    private readonly HealthCheck[] _readiness = [HealthCheck.Ping, new("serving", whyNotReady)];

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        WebServer? server = null;
        while (server is null)
        {
            try
            {
                server = await WebServer.StartAsync(kestrel => kestrel.Listen(IPAddress.Loopback, port), withHttp3: false, AnswerAsync, loggers, time, cancellationToken);
            }
            catch (IOException e)
            {
                loggers.CreateLogger("Ingress").LogWarning("This node cannot serve Ingress or Gateway addresses until port {Port} is free: {Reason}", port, e.Message);
                await Task.Delay(s_retry, time, cancellationToken);
            }
        }

        await Task.Delay(Timeout.InfiniteTimeSpan, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await server.StopAsync(cancellationToken);
    }

    private async Task AnswerAsync(HttpContext http)
    {
        if (http.Request.Path == "/metrics")
        {
            await PollingThreads.LeaveAsync();
            http.Response.ContentType = MetricsRegistry.ContentType;
            metrics.WriteTo(http.Response.BodyWriter);
            await http.Response.BodyWriter.FlushAsync(http.RequestAborted);
            return;
        }

        var report = HealthEndpoint.TryRun(http.Request, http.Request.Path.StartsWithSegments("/readyz") ? _readiness : _liveness);
        http.Response.StatusCode = report is null ? StatusCodes.Status404NotFound : report.IsHealthy ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        http.Response.ContentType = "text/plain; charset=utf-8";
        await http.Response.WriteAsync(report?.Text ?? "", http.RequestAborted);
    }
}
