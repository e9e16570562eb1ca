using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission.Configured;

/// <summary>All objects of one resource in the order of their names, each compiled when a request first needs it. Thread-safe.</summary>
internal sealed class Configurations<T>(Func<ApiDocument, IEnumerable<T>> compile) : IResourceObserver
{
    private readonly SortedDictionary<string, Lazy<T[]>> _byName = new(StringComparer.Ordinal);
    private volatile Lazy<T[]> _all = new([]);

    public T[] All => _all.Value;

    public void OnChange(ResourceChangeType type, CachedObject obj)
    {
        _byName.Remove(obj.Name);
        if (type == ResourceChangeType.Set)
        {
            _byName[obj.Name] = new(() => [.. compile(ApiDocument.Parse(obj.Json.Span))]);
        }

        var now = _byName.Values.ToList();
        _all = new(() => [.. now.SelectMany(one => one.Value)]);
    }

    public void OnSynced()
    {
    }
}
