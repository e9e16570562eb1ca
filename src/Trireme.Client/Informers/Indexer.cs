using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Trireme.Api.Models;

namespace Trireme.Client.Informers;

/// <summary>The copy behind an informer: objects by key and by index. Lists are kept as arrays until something they hold changes.</summary>
/// <remarks>Any thread may read; only the informer's reflector writes.</remarks>
/// <param name="failed">Told of an object for which an index's function failed: it is there, but not in that index.</param>
internal sealed class Indexer<T>(Action<string, T, Exception> failed) : IIndexer<T>
    where T : class, IKubernetesObject<T>
{
    private readonly ConcurrentDictionary<NamespacedName, T> _objects = new();
    private readonly Bucket _byNamespace = new();
    private readonly Dictionary<string, Index> _indices = [];

    // Guards the buckets and indices; _objects may be read without it.
    private readonly Lock _lock = new();
    private T[]? _all;

    public int Count { get; private set; }

    public T? Get(string? @namespace, string name) => _objects.GetValueOrDefault(new NamespacedName(@namespace ?? "", name));

    public IReadOnlyCollection<T> List()
    {
        lock (_lock)
        {
            return _all ??= [.. _objects.Values];
        }
    }

    public IReadOnlyCollection<T> List(string @namespace)
    {
        lock (_lock)
        {
            return _byNamespace.List(@namespace);
        }
    }

    public void AddIndex(string indexName, Func<T, IEnumerable<string>> keys)
    {
        lock (_lock)
        {
            if (_indices.ContainsKey(indexName))
            {
                return;
            }

            var index = new Index(indexName, keys, failed);
            foreach (var (_, obj) in _objects)
            {
                index.Add(obj);
            }

            _indices.Add(indexName, index);
        }
    }

    public IReadOnlyCollection<T> ByIndex(string indexName, string key) => ByIndex(indexName, key.AsSpan());

    public IReadOnlyCollection<T> ByIndex(string indexName, ReadOnlySpan<char> key)
    {
        lock (_lock)
        {
            return _indices.TryGetValue(indexName, out var index)
                ? index.Objects.List(key)
                : throw new InvalidOperationException($"Index {indexName} of {T.Resource.Plural} does not exist");
        }
    }

    /// <summary>Puts an object in place of the one of the same key.</summary>
    /// <returns>The object that was there.</returns>
    internal T? Put(NamespacedName key, T obj)
    {
        lock (_lock)
        {
            _objects.TryGetValue(key, out var old);
            if (old is not null)
            {
                RemoveFromIndices(key, old);
            }

            _objects[key] = obj;
            Count += old is null ? 1 : 0;
            _all = null;
            _byNamespace.Add(key.Namespace, obj);
            foreach (var index in _indices.Values)
            {
                index.Add(obj);
            }

            return old;
        }
    }

    internal bool Remove(NamespacedName key, [NotNullWhen(true)] out T? old)
    {
        lock (_lock)
        {
            if (!_objects.TryRemove(key, out old))
            {
                return false;
            }

            _all = null;
            Count--;
            RemoveFromIndices(key, old);
            return true;
        }
    }

    internal IEnumerable<NamespacedName> Keys() => _objects.Keys;

    private void RemoveFromIndices(NamespacedName key, T old)
    {
        _byNamespace.Remove(key.Namespace, old);
        foreach (var index in _indices.Values)
        {
            index.Remove(old);
        }
    }

    private sealed class Index(string name, Func<T, IEnumerable<string>> keys, Action<string, T, Exception> failed)
    {
        public Bucket Objects { get; } = new();

        public void Add(T obj)
        {
            foreach (var value in KeysOf(obj))
            {
                Objects.Add(value, obj);
            }
        }

        public void Remove(T obj)
        {
            foreach (var value in KeysOf(obj))
            {
                Objects.Remove(value, obj);
            }
        }

        private string[] KeysOf(T obj)
        {
            try
            {
                return [.. keys(obj)];
            }
            catch (Exception e)
            {
                // One index's bug must not stop the copy.
                failed(name, obj, e);
                return [];
            }
        }
    }

    private sealed class Bucket
    {
        private readonly Dictionary<string, (HashSet<T> Objects, T[]? Array)> _entries = new(StringComparer.Ordinal);

        public T[] List(ReadOnlySpan<char> value)
        {
            if (!_entries.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(value, out var key, out var entry))
            {
                return [];
            }

            if (entry.Array is null)
            {
                entry.Array = [.. entry.Objects];
                _entries[key] = entry;
            }

            return entry.Array;
        }

        public void Add(string value, T obj)
        {
            var objects = _entries.TryGetValue(value, out var entry) ? entry.Objects : new HashSet<T>(ReferenceEqualityComparer.Instance);
            objects.Add(obj);
            _entries[value] = (objects, null);
        }

        public void Remove(string value, T obj)
        {
            if (_entries.TryGetValue(value, out var entry) && entry.Objects.Remove(obj))
            {
                if (entry.Objects.Count == 0)
                {
                    _entries.Remove(value);
                }
                else
                {
                    _entries[value] = (entry.Objects, null);
                }
            }
        }
    }
}
