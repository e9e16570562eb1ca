using Microsoft.Extensions.Logging;
using Trireme.Component.Health;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;

namespace Trireme.Cluster.Supervision.Monitoring;

/// <summary>Serves metrics on loopback for a process that must keep running if the port is taken.</summary>
internal static class LoopbackMetrics
{
    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(30);

    public static async Task ServeAsync(
        int port,
        MetricsRegistry registry,
        ILoggerFactory loggers,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        ProcessMetrics.AddTo(registry);
        var options = new HealthServerOptions { Port = port };
        while (true)
        {
            try
            {
                await using var server = await HealthServer.StartAsync(
                    options,
                    [],
                    [],
                    registry,
                    loggers,
                    time,
                    cancellationToken
                );
                await Task.Delay(Timeout.InfiniteTimeSpan, time, cancellationToken);
            }
            catch (AddressUnavailableException error)
            {
                loggers.CreateLogger("Metrics").LogWarning("Cannot serve metrics: {Error}", error.Message);
                await Task.Delay(s_retry, time, cancellationToken);
            }
        }
    }
}
