using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Component.Lifetime;
using Trireme.Component.Reconciling;
using Trireme.Primitives;

namespace Trireme.Cluster.Reconciling;

/// <summary>Runs the <see cref="ObjectReconciler"/> from a supervisor, with one watch for each object.</summary>
internal sealed class ObjectWatcher(IApiClient client, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_resync = TimeSpan.FromMinutes(5);

    // Lets `kubectl replace --force` finish, and bounds the write rate if another controller undoes a repair.
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    /// <summary>Reconciles until cancelled, and starts over whenever the configuration is reloaded.</summary>
    public async Task RunAsync(
        Func<MachineConfig> config,
        Func<MachineConfig, IEnumerable<RequiredObject>> objects,
        CancellationToken cancellationToken
    )
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            var current = config();
            using var outdated = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            var loops = objects(current).Select(Func<CancellationToken, Task> (o) => token => KeepAsync(o, token));
            var running = Loops.RunTogetherAsync(outdated.Token, loops);
            while (ReferenceEquals(current, config()) && !running.IsCompleted)
            {
                await Task.WhenAny(running, Polling.NextAsync(s_pause, time, CancellationToken.None));
            }

            await outdated.CancelAsync();
            await running;
        }
    }

    /// <summary>Reads an object (null if it is missing), and the resource version to watch it from.</summary>
    /// <exception cref="ApiException">The read was refused.</exception>
    public static async Task<(JsonObject? Actual, string? Version)> ReadAsync(
        IApiClient client,
        RequiredObject required,
        CancellationToken cancellationToken
    )
    {
        using var response = await client
            .Confirmed()
            .SendAsync(HttpMethod.Get, Query(required), null, null, cancellationToken);
        var body = await response.Content.ReadAsByteArrayAsync(cancellationToken);
        var list = response.IsSuccessStatusCode
            ? JsonNode.Parse(body)
            : throw ApiException.From(response.StatusCode, body);
        return (list?["items"]?.AsArray().FirstOrDefault()?.AsObject(), (string?)list?["metadata"]?["resourceVersion"]);
    }

    private static string Query(RequiredObject required) =>
        $"{required.Collection}?fieldSelector={Uri.EscapeDataString("metadata.name=" + required.Name)}";

    private async Task KeepAsync(RequiredObject required, CancellationToken cancellationToken)
    {
        var reconciler = new ObjectReconciler(SendAsync);
        string? lastError = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            var pause = s_pause;
            using var timeout = new CancellationTokenSource(s_resync, time);
            using var round = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
            try
            {
                var (actual, version) = await ReadAsync(client, required, round.Token);
                var outcome = await reconciler.ReconcileAsync(required, actual, round.Token);
                lastError = null;
                if (outcome == ReconcileOutcome.Restored)
                {
                    logger.LogInformation("Restored {Object}, which the cluster needs", required.Id);
                }
                else if (outcome == ReconcileOutcome.Skipped)
                {
                    // The reason to skip it lies in other objects, which the watch does not show.
                    timeout.CancelAfter(s_retry);
                }

                await WaitForChangeAsync(required, version, round.Token);
            }
            catch (OperationCanceledException) when (round.IsCancellationRequested)
            {
                // Time for the next round, or to stop.
            }
            catch (Exception e) when (ExpectedFailure.Is(e) || e is JsonException)
            {
                var isNewRefusal = e is ReconcileException && e.Message != lastError;
                logger.Log(
                    isNewRefusal ? LogLevel.Warning : LogLevel.Debug,
                    "Cannot reconcile {Object}: {Error}",
                    required.Id,
                    e.Message
                );
                (lastError, pause) = (e.Message, s_retry);
            }

            await Task.Delay(pause, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task WaitForChangeAsync(RequiredObject required, string? version, CancellationToken cancellationToken)
    {
        var path = $"{Query(required)}&watch=true&resourceVersion={version}";
        using var response = await client.SendAsync(HttpMethod.Get, path, null, null, cancellationToken);
        await using var events = await response.EnsureSuccessStatusCode().Content.ReadAsStreamAsync(cancellationToken);

        // Any event, an error and the end of the stream all mean the same: read the object again.
        _ = await events.ReadAsync(new byte[1], cancellationToken);
    }

    private async Task<(int Code, byte[] Body)> SendAsync(
        HttpMethod method,
        string path,
        byte[]? json,
        CancellationToken cancellationToken
    )
    {
        var body = json is null ? default(ReadOnlyMemory<byte>?) : json;
        using var response = await client.SendAsync(method, path, body, null, cancellationToken);
        return ((int)response.StatusCode, await response.Content.ReadAsByteArrayAsync(cancellationToken));
    }
}
