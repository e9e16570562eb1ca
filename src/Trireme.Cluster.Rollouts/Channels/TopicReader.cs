using System.Globalization;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Cluster.Channels;

/// <summary>Reads a topic's ConfigMap together with a revision, from which it can then wait for a change.</summary>
internal sealed class TopicReader(RolloutTopic topic, IApiClient client)
{
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(1);

    private readonly ListOptions _byName = new() { FieldSelector = $"metadata.name={topic.Name}" };

    public async Task<(ConfigMap? Map, long Revision)> ListAsync(CancellationToken cancellationToken)
    {
        var list = await client.ListAsync<ConfigMap>(topic.Namespace, _byName, cancellationToken);
        return (list.Items.FirstOrDefault(), long.Parse(list.Metadata.ResourceVersion!, CultureInfo.InvariantCulture));
    }

    /// <summary>Returns when the ConfigMap has changed after a revision, or at the timeout.</summary>
    public async Task WaitForChangeAsync(
        long revision,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        using var deadline = new CancellationTokenSource(timeout, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        var options = _byName with { ResourceVersion = revision.ToString(CultureInfo.InvariantCulture) };
        try
        {
            await foreach (var change in client.WatchAsync<ConfigMap>(topic.Namespace, options, stop.Token))
            {
                if (change.Type != WatchEventType.Bookmark)
                {
                    return;
                }
            }

            // A server that is shutting down ends every watch at once.
            await Task.Delay(s_retryInterval, time, stop.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // Nothing has changed.
        }
    }
}
