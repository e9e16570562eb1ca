using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Trireme.Storage;

namespace Trireme.ApiServer.Requests;

/// <summary>Work that every server does by itself whenever some resources change, and again after a pause when it has failed.</summary>
internal sealed class ChangeLoop(IResourceReader reader, TimeProvider time, ILogger log) : IResourceObserver
{
    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(5);

    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });

    /// <summary>Selects the objects whose changes count; null for all.</summary>
    public Predicate<CachedObject>? Filter { get; init; }

    /// <inheritdoc/>
    public void OnChange(ResourceChangeType type, CachedObject obj)
    {
        if (Filter?.Invoke(obj) != false)
        {
            _wake.Writer.TryWrite(true);
        }
    }

    /// <inheritdoc/>
    public void OnSynced() => _wake.Writer.TryWrite(true);

    /// <summary>Does something for each item; one that is refused does not keep the others from their turn.</summary>
    /// <exception cref="ApiStatusException">The first refusal, at the end.</exception>
    public static async Task ForEachAsync<T>(IEnumerable<T> items, Func<T, Task> work)
    {
        ApiStatusException? refusal = null;
        foreach (var item in items)
        {
            try
            {
                await work(item);
            }
            catch (ApiStatusException e)
            {
                refusal ??= e;
            }
        }

        if (refusal is not null)
        {
            throw refusal;
        }
    }

    /// <summary>Follows the resources until cancelled.</summary>
    /// <param name="what">For the log: what has to wait when the work fails.</param>
    /// <param name="resources">Their changes are the occasions.</param>
    /// <param name="work">Does all that there is to do.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task RunAsync(string what, (string Group, string Plural)[] resources, Func<CancellationToken, Task> work, CancellationToken cancellationToken)
    {
        var subscriptions = Array.ConvertAll(resources, resource => reader.Subscribe(resource.Group, resource.Plural, this));
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await _wake.Reader.ReadAsync(cancellationToken);
                await work(cancellationToken);
            }
            catch (Exception e)
            {
                // Requests are served without it: nothing here is worth the server.
                log.Log(e is StoreUnavailableException or OperationCanceledException ? LogLevel.Debug : LogLevel.Warning, "Failed to update {What}, will retry: {Cause}", what, e.Message);
                await Task.Delay(s_retry, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                _wake.Writer.TryWrite(true);
            }
        }

        Array.ForEach(subscriptions, subscription => subscription.Dispose());
    }
}
