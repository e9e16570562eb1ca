using System.Collections.Concurrent;
using Trireme.Api.Devices;
using Trireme.Api.Models.Resource.V1;
using Trireme.Client.Informers;

namespace Trireme.Scheduler.Devices;

/// <summary>The device classes, and the pools that drivers publish.</summary>
internal sealed class DeviceCatalog
{
    private const string ByPool = "pool";
    private const string ByNode = "node";
    private const string ByResource = "resource";

    private readonly IIndexer<DeviceClass> _classes;
    private readonly IIndexer<ResourceSlice> _slices;
    private readonly ConcurrentDictionary<string, Lazy<DevicePool>> _pools = new();

    public DeviceCatalog(IInformerFactory informers)
    {
        _classes = informers.For<DeviceClass>().Indexer;
        _classes.AddIndex(ByResource, DeviceClasses.ResourceNames);
        _slices = informers.For<ResourceSlice>().Indexer;
        _slices.AddIndex(ByPool, slice => [DevicePools.IdOf(slice)]);
        _slices.AddIndex(ByNode, slice => [slice.Spec?.NodeName ?? ""]);
        informers.For<ResourceSlice>().AddEventHandler(new(Invalidate, (_, slice) => Invalidate(slice), Invalidate));
    }

    public DeviceClass? Class(string name) => _classes.Get(null, name);

    /// <summary>The name of the class that provides an extended resource, or null.</summary>
    public string? ProviderOf(string resource) =>
        _classes.ByIndex(ByResource, resource) is { Count: > 0 } classes
            ? DeviceClasses.ProviderOf(resource, classes)
            : null;

    /// <summary>The pools that may have devices for a node, in the order in which to try them.</summary>
    public IEnumerable<DevicePool> PoolsFor(string node) =>
        _slices
            .ByIndex(ByNode, node)
            .Concat(_slices.ByIndex(ByNode, ""))
            .Select(DevicePools.IdOf)
            .Distinct()
            .Select(id => _pools.GetValueOrDefault(id)?.Value)
            .OfType<DevicePool>()
            .OrderBy(pool => pool.NeedsBinding)
            .ThenBy(pool => pool.Id, StringComparer.Ordinal);

    private void Invalidate(ResourceSlice slice)
    {
        var id = DevicePools.IdOf(slice);
        if (_slices.ByIndex(ByPool, id).Count == 0)
        {
            _pools.TryRemove(id, out _);
        }
        else
        {
            _pools[id] = new(() => new DevicePool(id, _slices.ByIndex(ByPool, id)));
        }
    }
}
