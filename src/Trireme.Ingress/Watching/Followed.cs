using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Primitives;

namespace Trireme.Ingress.Watching;

/// <summary>What all watches share.</summary>
internal sealed record WatchContext(IApiClient Client, Wakeup Changed, SavedObjects Saved, ILoggerFactory Loggers, TimeProvider Time, CancellationToken Stopping);

/// <summary>Objects of a kind that are watched only while somebody needs them. Otherwise there are none. While the first list does not come they are those that were saved.</summary>
internal sealed class Followed<T>(WatchContext context)
    where T : class, IKubernetesObject<T>
{
    private readonly Lock _telling = new();
    private volatile Watch? _watch;

    public string? Namespace { get; init; }

    public ListOptions Selection { get; init; } = new();

    /// <summary>What is read of an object, and a copy of that much: what was read in part cannot be saved as it is. Without it all is read.</summary>
    public (Projection Read, Func<T, T> Copy)? Part { get; init; }

    /// <summary>Under which key <see cref="Under"/> finds an object.</summary>
    public Func<T, IEnumerable<string>>? Index { get; init; }

    /// <summary>Is told the former and the present object (null for none), and says whether a new plan is due. Without it one always is.</summary>
    public Func<T?, T?, bool>? Matters { get; init; }

    /// <summary>Which objects are saved. Without it all are.</summary>
    public Func<T, bool>? IsServed { get; init; }

    /// <summary>Whether what is missing here is missing in the cluster, as far as can be known, or of no interest.</summary>
    public bool IsKnown => _watch?.IsKnown != false;

    public bool IsWatched => _watch is not null;

    public IReadOnlyCollection<T> All => _watch?.Copy.List() ?? [];

    // A name of a file, whatever is selected.
    private string Name => field ??=
        $"{T.Resource.Plural}-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{Namespace} {Selection.LabelSelector} {Selection.FieldSelector}")), 0, 16)}";

    public IReadOnlyCollection<T> In(string @namespace) => _watch?.Copy.List(@namespace) ?? [];

    public IReadOnlyCollection<T> Under(string key) => _watch?.Copy.ByIndex(nameof(Index), key) ?? [];

    public T? Get(string? @namespace, string name) => _watch?.Copy.Get(@namespace, name);

    /// <summary>Begins or ends the watch.</summary>
    public Followed<T> Set(bool on)
    {
        if (on && _watch is null)
        {
            var informers = new InformerFactory(context.Client, context.Loggers, context.Time, null, Part is { } part ? new Dictionary<Type, Projection> { [typeof(T)] = part.Read } : null);
            var informer = informers.Filtered<T>(Namespace, Selection);
            if (Index is not null)
            {
                informer.Indexer.AddIndex(nameof(Index), Index);
            }

            informer.AddEventHandler(new ResourceEventHandler<T>(added => Tell(null, added), Tell, gone => Tell(gone, null)));
            _watch = new Watch(informer, CancellationTokenSource.CreateLinkedTokenSource(context.Stopping));
            context.Saved.Add(Name, () => informer.HasSynced ? [.. informer.Indexer.List().Where(IsServed ?? (_ => true))] : null, obj => Part?.Copy((T)obj) ?? obj);
            _ = RunAsync(informers, _watch, _watch.Stop.Token);
        }
        else if (!on && _watch is { } watch)
        {
            _watch = null;
            context.Saved.Remove(Name);
            watch.Stop.Cancel();
            watch.Stop.Dispose();
        }

        return this;
    }

    private async Task RunAsync(InformerFactory informers, Watch watch, CancellationToken cancellationToken)
    {
        var running = informers.RunAsync(cancellationToken);
        var listed = informers.WaitForSyncAsync(cancellationToken);
        await Task.WhenAny(listed, context.Saved.Due);
        if (!listed.IsCompleted && context.Saved.Recall<T>(Name) is { } saved)
        {
            Show(watch, new Recalled(saved, Index), []);
            watch.WasRecalled = true;
            context.Changed.Call();
            await listed.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (listed.IsCompletedSuccessfully)
            {
                Show(watch, watch.Informer.Indexer, saved);
            }

            context.Saved.Release();
        }

        await listed.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        context.Changed.Call();
        await running;
    }

    // One copy takes the place of another: that is a change of every object in either.
    private void Show(Watch watch, IIndexer<T> copy, List<T> former)
    {
        lock (_telling)
        {
            watch.Copy = copy;
            former.ForEach(obj => Tell(obj, copy.Get(obj.Metadata.Namespace, obj.Metadata.Name!)));
            foreach (var obj in copy.List())
            {
                Tell(null, obj);
            }
        }
    }

    private void Tell(T? former, T? present)
    {
        lock (_telling)
        {
            if (Matters?.Invoke(former, present) != false)
            {
                context.Changed.Call();
            }
        }
    }

    private sealed record Watch(ISharedInformer<T> Informer, CancellationTokenSource Stop)
    {
        public volatile IIndexer<T> Copy = Informer.Indexer;
        public volatile bool WasRecalled;

        public bool IsKnown => WasRecalled || Informer.HasSynced;
    }

    private sealed class Recalled(List<T> objects, Func<T, IEnumerable<string>>? index) : IIndexer<T>
    {
        private readonly Dictionary<NamespacedName, T> _byName = objects.ToDictionary(obj => NamespacedName.Of(obj));
        private readonly ILookup<string, T> _byIndex = objects.SelectMany(obj => index?.Invoke(obj) ?? [], (obj, key) => (obj, key)).ToLookup(p => p.key, p => p.obj);

        public T? Get(string? @namespace, string name) => _byName.GetValueOrDefault(new NamespacedName(@namespace ?? "", name));

        public IReadOnlyCollection<T> List() => objects;

        public IReadOnlyCollection<T> List(string @namespace) => objects.FindAll(obj => obj.Metadata.Namespace == @namespace);

        public IReadOnlyCollection<T> ByIndex(string indexName, string key) => [.. _byIndex[key]];

        public void AddIndex(string indexName, Func<T, IEnumerable<string>> keys) => throw new NotSupportedException();
    }
}
