using System.Globalization;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Plugins;

namespace Trireme.Kubelet.Devices;

/// <summary>The connected device plugins, and the resources that they have advertised on this node.</summary>
/// <remarks>Resource names are checkpointed, so that no pod starts without devices while a plugin is down.</remarks>
internal sealed class DevicePluginRegistry(CheckpointStore store, Action changed, TimeProvider time, ILogger logger)
{
    private const string Folder = "device-resources";
    private const string Version = "v1beta1";
    private static readonly TimeSpan s_capacityGrace = TimeSpan.FromMinutes(5);

    private readonly Lock _lock = new();
    private readonly HashSet<DevicePluginClient> _connected = [];
    private readonly Dictionary<string, long> _lastSeen = store
        .List(Folder)
        .Select(Uri.UnescapeDataString)
        .Where(IsExtendedResource)
        .Distinct()
        .ToDictionary(name => name, _ => time.GetTimestamp());

    /// <summary>The newest plugin instance of each resource.</summary>
    public List<DevicePluginClient> Plugins
    {
        get
        {
            lock (_lock)
            {
                return
                [
                    .. _connected.OrderByDescending(plugin => plugin.Created).DistinctBy(plugin => plugin.Resource),
                ];
            }
        }
    }

    /// <summary>The number of healthy devices of each connected plugin.</summary>
    public Dictionary<string, Quantity> Allocatable =>
        Plugins.ToDictionary(plugin => plugin.Resource, plugin => QuantityOf(plugin.Healthy.Count()));

    public bool Manages(string resource)
    {
        lock (_lock)
        {
            return _lastSeen.ContainsKey(resource);
        }
    }

    public DevicePluginClient? Find(string resource) => Plugins.Find(plugin => plugin.Resource == resource);

    public DevicePluginClient Get(string resource) =>
        Find(resource) ?? throw new IOException($"the device plugin for {resource} is not registered");

    /// <exception cref="IOException">The name or version is invalid.</exception>
    private static void Validate(PluginOffer offer)
    {
        if (!offer.Versions.Contains(Version))
        {
            throw new IOException($"unsupported device plugin API version: the kubelet supports {Version}");
        }

        if (!IsExtendedResource(offer.Name))
        {
            throw new IOException($"\"{offer.Name}\" is not an extended resource name such as example.com/device");
        }
    }

    /// <inheritdoc cref="PluginHandler"/>
    public async Task<PluginSession> AcceptAsync(PluginOffer offer, CancellationToken cancellationToken)
    {
        Validate(offer);
        var plugin = new DevicePluginClient(offer);
        await plugin.ReadOptionsAsync(cancellationToken);
        lock (_lock)
        {
            if (
                !_lastSeen.ContainsKey(offer.Name)
                && !store.TrySave(Path.Combine(Folder, Uri.EscapeDataString(offer.Name)), [])
            )
            {
                throw new IOException($"cannot write the checkpoint of resource {offer.Name}");
            }

            _lastSeen[offer.Name] = time.GetTimestamp();
        }

        return stop => FollowAsync(plugin, stop);
    }

    /// <summary>Sets the plugins' resources in a status that still has their previous capacity.</summary>
    public void Advertise(Api.Models.Core.V1.NodeStatus status)
    {
        var (capacity, allocatable) = (status.Capacity!, status.Allocatable!);
        lock (_lock)
        {
            foreach (var (resource, lastSeen) in _lastSeen.ToList())
            {
                var isExpired = time.GetElapsedTime(lastSeen) > s_capacityGrace;
                if (Find(resource) is { } plugin)
                {
                    capacity[resource] = QuantityOf(plugin.Devices.Count);
                    allocatable[resource] = QuantityOf(plugin.Healthy.Count());
                }
                else if (capacity.TryGetValue(resource, out var previous))
                {
                    capacity[resource] = isExpired ? QuantityOf(0) : previous;
                    allocatable[resource] = QuantityOf(0);
                }
                else if (isExpired)
                {
                    // An administrator has removed the resource of an uninstalled plugin from the Node.
                    _lastSeen.Remove(resource);
                    store.Delete(Path.Combine(Folder, Uri.EscapeDataString(resource)));
                }
            }
        }
    }

    private static Quantity QuantityOf(int count) => count.ToString(CultureInfo.InvariantCulture);

    private static bool IsExtendedResource(string name) =>
        name.Contains('/', StringComparison.Ordinal)
        && !name.Contains("kubernetes.io/", StringComparison.Ordinal)
        && !name.StartsWith("requests.", StringComparison.Ordinal)
        && NameRules.QualifiedName("requests." + name).Count == 0;

    private async Task FollowAsync(DevicePluginClient plugin, CancellationToken cancellationToken)
    {
        try
        {
            await plugin.WatchAsync(() => Update(_connected.Add), cancellationToken);
        }
        catch (DriverException e) when (!cancellationToken.IsCancellationRequested)
        {
            logger.LogWarning("Lost the device plugin for {Resource}: {Error}", plugin.Resource, e.Message);
        }
        finally
        {
            Update(_connected.Remove);
        }

        void Update(Func<DevicePluginClient, bool> change)
        {
            lock (_lock)
            {
                change(plugin);
                _lastSeen[plugin.Resource] = time.GetTimestamp();
            }

            changed();
        }
    }
}
