using System.Collections.Concurrent;
using Trireme.Api.Models;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;

namespace Trireme.Bench.Proxy;

/// <summary>Informers that are filled by hand, so that no API server takes part in what is measured.</summary>
internal sealed class Copies : IInformerFactory, IEventRecorder
{
    private readonly ConcurrentDictionary<Type, object> _copies = new();

    public void Put<T>(T obj)
        where T : class, IKubernetesObject<T> => ((Copy<T>)For<T>()).Put(obj);

    public ISharedInformer<T> For<T>()
        where T : class, IKubernetesObject<T> => (Copy<T>)_copies.GetOrAdd(typeof(T), _ => new Copy<T>());

    public ISharedInformer<T> Filtered<T>(string? @namespace, ListOptions options)
        where T : class, IKubernetesObject<T> => throw new NotSupportedException();

    public Task RunAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task WaitForSyncAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath = null) => throw new InvalidOperationException(message);

    private sealed class Copy<T> : ISharedInformer<T>, IIndexer<T>
        where T : class, IKubernetesObject<T>
    {
        private readonly ConcurrentDictionary<(string?, string), T> _objects = new();
        private readonly List<ResourceEventHandler<T>> _handlers = [];

        public IIndexer<T> Indexer => this;

        public bool HasSynced => true;

        public void Put(T obj)
        {
            _objects[(obj.Metadata.Namespace, obj.Metadata.Name!)] = obj;
            _handlers.ForEach(h => h.OnAdd?.Invoke(obj));
        }

        public Task WaitForSyncAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public void AddEventHandler(ResourceEventHandler<T> handler) => _handlers.Add(handler);

        public void RemoveEventHandler(ResourceEventHandler<T> handler) => _handlers.Remove(handler);

        public T? Get(string? @namespace, string name) => _objects.GetValueOrDefault((@namespace, name));

        public IReadOnlyCollection<T> List() => [.. _objects.Values];

        public IReadOnlyCollection<T> List(string @namespace) => throw new NotSupportedException();

        public void AddIndex(string indexName, Func<T, IEnumerable<string>> keys) => throw new NotSupportedException();

        public IReadOnlyCollection<T> ByIndex(string indexName, string key) => throw new NotSupportedException();
    }
}
