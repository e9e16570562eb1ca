using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Joining;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <summary>Carries a pause from etcd to the workers, in a ConfigMap that exists for as long as it lasts.</summary>
internal sealed class PauseRelay(IApiClient client, TimeProvider time, ILogger logger)
{
    private const string ShutdownKey = "shutdown";

    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(5);

    private readonly ObjectWatch<ConfigMap> _watch = new(JoinMaterial.System, JoinRoles.PauseName, time, logger);

    /// <summary>On a server: keeps the ConfigMap in line with etcd's state.</summary>
    /// <param name="state">The last known state; null while it is unknown.</param>
    /// <param name="confirm">Reads the pause again, so that a server which lags never undoes another's write.</param>
    /// <param name="changed">Starts a round at once.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public Task PublishAsync(
        Func<AutomationStatus?> state,
        Func<CancellationToken, Task<AutomationPause?>> confirm,
        Wakeup changed,
        CancellationToken cancellationToken
    ) =>
        RunAsync(
            async (map, stop) =>
            {
                if (state() is { } known && !Matches(map, known.Paused))
                {
                    await WriteAsync(map, await confirm(stop), stop);
                }
            },
            changed,
            cancellationToken
        );

    /// <summary>On a worker: copies it to disk, so that the last known state holds without the API.</summary>
    public Task FollowAsync(MachineDirectory directory, Wakeup shutdownArrived, CancellationToken cancellationToken) =>
        RunAsync(
            (map, _) =>
            {
                var order = ShutdownOrder.Parse(OrderIn(map));
                PauseMarker.Set(directory, map is not null, order);
                if (order is not null)
                {
                    shutdownArrived.Call();
                }

                return Task.CompletedTask;
            },
            new Wakeup(time),
            cancellationToken
        );

    private static string? OrderIn(ConfigMap? map) => map?.Data?.GetValueOrDefault(ShutdownKey);

    private static bool Matches(ConfigMap? map, AutomationPause? pause) =>
        (map is null) == (pause is null) && OrderIn(map) == pause?.Shutdown?.ToJson();

    private async Task WriteAsync(ConfigMap? stored, AutomationPause? pause, CancellationToken cancellationToken)
    {
        if (Matches(stored, pause))
        {
            return;
        }

        var version = stored?.Metadata.ResourceVersion;
        if (pause is null)
        {
            var unchanged = new DeleteRequest(PreconditionResourceVersion: version);
            await client.DeleteAsync<ConfigMap>(JoinMaterial.System, JoinRoles.PauseName, unchanged, cancellationToken);
            return;
        }

        var map = new ConfigMap
        {
            Metadata = new()
            {
                Namespace = JoinMaterial.System,
                Name = JoinRoles.PauseName,
                ResourceVersion = version,
            },
            Data = pause.Shutdown is { } order ? new() { [ShutdownKey] = order.ToJson() } : null,
        };
        await (
            stored is null ? client.CreateAsync(map, cancellationToken) : client.UpdateAsync(map, cancellationToken)
        );
    }

    private Task RunAsync(
        Func<ConfigMap?, CancellationToken, Task> apply,
        Wakeup wakeup,
        CancellationToken cancellationToken
    )
    {
        return Loops.RunTogetherAsync(cancellationToken, stop => _watch.RunAsync(client, stop), RepeatAsync);

        async Task RepeatAsync(CancellationToken stop)
        {
            while (true)
            {
                try
                {
                    if (_watch.Current is { } seen)
                    {
                        await apply(seen.Value, stop);
                    }
                }
                catch (Exception error) when (ExpectedFailure.Is(error))
                {
                    // Usually another server was faster.
                    logger.LogDebug("Failed to pass on the automation pause: {Error}", error.Message);
                }

                var isShuttingDown = OrderIn(_watch.Current?.Value) is not null;
                await wakeup.WaitAsync(Polling.Align(isShuttingDown ? Polling.Tick : s_period), stop);
            }
        }
    }
}
