using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Client;
using Trireme.Client.Informers;

namespace Trireme.Ingress.Watching;

/// <summary>What all watches share.</summary>
internal sealed record WatchContext(IApiClient Client, Bell Changed, ILoggerFactory Loggers, TimeProvider Time, CancellationToken Stopping);

/// <summary>Objects of a kind that are watched only while somebody needs them. Otherwise there are none.</summary>
internal sealed class Followed<T>(WatchContext context)
    where T : class, IKubernetesObject<T>
{
    private volatile ISharedInformer<T>? _informer;
    private CancellationTokenSource? _stop;

    public string? Namespace { get; init; }

    public ListOptions Selection { get; init; } = new();

    public Projection? Projection { get; init; }

    /// <summary>Under which key <see cref="Under"/> finds an object.</summary>
    public Func<T, IEnumerable<string>>? Index { get; init; }

    /// <summary>Is told the former and the present object (null for none), and says whether a new plan is due. Without it one always is.</summary>
    public Func<T?, T?, bool>? Matters { get; init; }

    /// <summary>Whether what is missing here is missing in the cluster, or of no interest.</summary>
    public bool IsKnown => _informer?.HasSynced != false;

    public IReadOnlyCollection<T> All => _informer?.Indexer.List() ?? [];

    public IReadOnlyCollection<T> In(string @namespace) => _informer?.Indexer.List(@namespace) ?? [];

    public IReadOnlyCollection<T> Under(string key) => _informer?.Indexer.ByIndex(nameof(Index), key) ?? [];

    public T? Get(string? @namespace, string name) => _informer?.Indexer.Get(@namespace, name);

    /// <summary>Begins or ends the watch.</summary>
    public Followed<T> Set(bool on)
    {
        if (on && _stop is null)
        {
            var informers = new InformerFactory(context.Client, context.Loggers, context.Time, null, Projection is null ? null : new Dictionary<Type, Projection> { [typeof(T)] = Projection });
            var informer = informers.Filtered<T>(Namespace, Selection);
            if (Index is not null)
            {
                informer.Indexer.AddIndex(nameof(Index), Index);
            }

            informer.AddEventHandler(new ResourceEventHandler<T>(added => Tell(null, added), Tell, gone => Tell(gone, null)));
            (_informer, _stop) = (informer, CancellationTokenSource.CreateLinkedTokenSource(context.Stopping));
            _ = RunAsync(informers, _stop);
        }
        else if (!on && _stop is not null)
        {
            _stop.Cancel();
            _stop.Dispose();
            (_informer, _stop) = (null, null);
        }

        return this;
    }

    private async Task RunAsync(InformerFactory informers, CancellationTokenSource stop)
    {
        var running = informers.RunAsync(stop.Token);
        await informers.WaitForSyncAsync(stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        context.Changed.Ring();
        await running;
    }

    private void Tell(T? former, T? present)
    {
        if (Matters?.Invoke(former, present) != false)
        {
            context.Changed.Ring();
        }
    }
}
