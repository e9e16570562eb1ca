using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Primitives;

namespace Trireme.Client;

/// <summary>An object as its watch last showed it; null if it does not exist.</summary>
/// <remarks>No record, because each instance stands for a change and must differ from the one before.</remarks>
public sealed class WatchedObject<T>(T? value)
    where T : class
{
    public T? Value => value;
}

/// <summary>Spares loops the reads of one object while it does not change.</summary>
/// <remarks>Unlike an informer, it admits when it is out of touch, so that the loops poll again.</remarks>
/// <param name="namespace">Null for a kind without one.</param>
/// <param name="selection">If it matches several objects, <see cref="Current"/> only tells that one has changed.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">Gets the reason why a watch ended.</param>
public sealed class ObjectWatch<T>(string? @namespace, ListOptions selection, TimeProvider time, ILogger logger)
    where T : class, IKubernetesObject<T>
{
    private readonly string? _name;
    private volatile WatchedObject<T>? _current;

    /// <summary>Watches the object of this name.</summary>
    public ObjectWatch(string? @namespace, string name, TimeProvider time, ILogger logger)
        : this(@namespace, new ListOptions { FieldSelector = $"metadata.name={name}" }, time, logger) => _name = name;

    /// <summary>Limits how long a stalled watch can hide a change.</summary>
    public TimeSpan Resync { get; } = TimeSpan.FromMinutes(2);

    /// <summary>A new instance after each change and each resync; null while there is no watch.</summary>
    public WatchedObject<T>? Current => _current;

    /// <summary>A copy of what the watch shows. Without a watch, it reads the object.</summary>
    /// <exception cref="InvalidOperationException">It watches a selection.</exception>
    public Task<T?> FindAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var name = _name ?? throw new InvalidOperationException("A selection has no single object");
        return _current is { } seen
            ? Task.FromResult(seen.Value?.Clone())
            : client.FindAsync<T>(@namespace, name, cancellationToken);
    }

    public async Task RunAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var retries = new Backoff(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(30));
        while (true)
        {
            using var resync = new CancellationTokenSource(Resync, time);
            var began = time.GetTimestamp();
            using var round = CancellationTokenSource.CreateLinkedTokenSource(resync.Token, cancellationToken);
            try
            {
                await WatchAsync(client, round.Token);
            }
            catch (Exception error)
                when (error is OperationCanceledException or JsonException || ExpectedFailure.Is(error))
            {
                // Until a server of this version has run, nodes lack the right to watch.
                logger.LogDebug("The watch of {Kind} {Name} ended: {Error}", T.Resource.Kind, _name, error.Message);
            }
            finally
            {
                _current = null;
            }

            if (time.GetElapsedTime(began) > Resync / 2)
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
        var list = await client.Confirmed().ListAsync<T>(@namespace, selection, cancellationToken);
        _current = new(list.Items.FirstOrDefault());

        // The server ends it first. When a request is cancelled, .NET formats a stack trace, for which it loads all names.
        var timeoutSeconds = (int)Resync.TotalSeconds - 10;
        var options = selection with
        {
            ResourceVersion = list.Metadata.ResourceVersion,
            TimeoutSeconds = timeoutSeconds,
        };
        await foreach (var change in client.WatchAsync<T>(@namespace, options, cancellationToken))
        {
            if (change.Type != WatchEventType.Bookmark)
            {
                _current = new(change.Type == WatchEventType.Deleted ? null : change.Object);
            }
        }
    }
}
