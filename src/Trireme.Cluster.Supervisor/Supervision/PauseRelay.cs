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
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(5);

    private readonly ObjectWatch<ConfigMap> _watch = new(JoinMaterial.System, JoinRoles.PauseName, time, logger);

    /// <summary>On a server: keeps the ConfigMap in line with etcd's state, which is null while it is unknown.</summary>
    public Task PublishAsync(Func<AutomationStatus?> state, CancellationToken cancellationToken) =>
        RunAsync(
            async (isPublished, stop) =>
            {
                if (state() is { Paused: not null } && !isPublished)
                {
                    var map = new ConfigMap();
                    (map.Metadata.Namespace, map.Metadata.Name) = (JoinMaterial.System, JoinRoles.PauseName);
                    await client.CreateAsync(map, stop);
                }
                else if (state() is { Paused: null } && isPublished)
                {
                    await client.DeleteAsync<ConfigMap>(JoinMaterial.System, JoinRoles.PauseName, null, stop);
                }
            },
            cancellationToken
        );

    /// <summary>On a worker: copies it to disk, so that the last known state holds without the API.</summary>
    public Task FollowAsync(MachineDirectory directory, CancellationToken cancellationToken) =>
        RunAsync(
            (isPublished, _) =>
            {
                PauseMarker.Set(directory, isPublished);
                return Task.CompletedTask;
            },
            cancellationToken
        );

    private Task RunAsync(Func<bool, CancellationToken, Task> apply, CancellationToken cancellationToken)
    {
        return Loops.RunTogetherAsync(
            cancellationToken,
            stop => _watch.RunAsync(client, stop),
            stop => Loops.EveryAsync(s_period, time, RoundAsync, stop)
        );

        async Task RoundAsync(CancellationToken stop)
        {
            try
            {
                if (_watch.Current is { } seen)
                {
                    await apply(seen.Value is not null, stop);
                }
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                // Usually another server was faster.
                logger.LogDebug("Failed to pass on the automation pause: {Error}", error.Message);
            }
        }
    }
}
