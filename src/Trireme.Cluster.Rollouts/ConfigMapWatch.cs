using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <summary>A ConfigMap as its watch last showed it; null if it does not exist.</summary>
internal sealed record WatchedConfigMap(ConfigMap? Map);

/// <summary>Tells loops that a ConfigMap needs no read. They act only on what they have read themselves.</summary>
/// <remarks>Unlike an informer, it admits when it is out of touch, so that the loops poll again.</remarks>
internal sealed class ConfigMapWatch(string @namespace, string name, TimeProvider time, ILogger logger)
{
    /// <summary>Limits how long a stalled watch can hide a change.</summary>
    public static readonly TimeSpan Resync = TimeSpan.FromMinutes(2);

    private volatile WatchedConfigMap? _current;

    /// <summary>A new instance after each change and each resync; null while there is no watch.</summary>
    public WatchedConfigMap? Current => _current;

    public async Task RunAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var retries = new Backoff(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(30));
        while (true)
        {
            using var resync = new CancellationTokenSource(Resync, time);
            using var round = CancellationTokenSource.CreateLinkedTokenSource(resync.Token, cancellationToken);
            try
            {
                await WatchAsync(client, round.Token);
            }
            catch (Exception error)
                when (error is OperationCanceledException or JsonException || ExpectedFailure.Is(error))
            {
                // Until a server of this version has run, nodes lack the right to watch.
                logger.LogDebug("The watch of ConfigMap {Name} ended: {Error}", name, error.Message);
            }
            finally
            {
                _current = null;
            }

            if (resync.IsCancellationRequested)
            {
                retries.Reset();
            }
            else
            {
                await Task.Delay(retries.Next(), time, cancellationToken);
            }
        }
    }

    private async Task WatchAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var options = new ListOptions { FieldSelector = $"metadata.name={name}" };
        var list = await client.Confirmed().ListAsync<ConfigMap>(@namespace, options, cancellationToken);
        _current = new(list.Items.FirstOrDefault());
        options = options with { ResourceVersion = list.Metadata.ResourceVersion };
        await foreach (var change in client.WatchAsync<ConfigMap>(@namespace, options, cancellationToken))
        {
            if (change.Type != WatchEventType.Bookmark)
            {
                _current = new(change.Type == WatchEventType.Deleted ? null : change.Object);
            }
        }
    }
}
