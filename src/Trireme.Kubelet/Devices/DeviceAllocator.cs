using System.Collections.Concurrent;
using Google.Protobuf;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Devices.Claims;
using Trireme.Kubelet.Devices.Wire;

namespace Trireme.Kubelet.Devices;

/// <summary>Assigns the devices of device plugins to containers. Only a pod's own worker changes its devices.</summary>
internal sealed class DeviceAllocator(KubeletPaths paths, DevicePluginRegistry plugins)
{
    private readonly PodRecords<DeviceAllocation> _records = new(
        paths,
        "devices.json",
        RecordJson.Default.DeviceAllocationArray
    );

    // One lock for each resource, so that a plugin that hangs delays only its own pods.
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _locks = new(StringComparer.Ordinal);

    public IEnumerable<DeviceAllocation> Of(Pod pod, string? container) =>
        _records.Of(pod.Uid()).Where(allocation => allocation.Container == container);

    /// <summary>Gives each container the devices that it requests.</summary>
    /// <param name="pod">The pod.</param>
    /// <param name="isRunning">If not, the machine may have rebooted, and plugins must allocate again.</param>
    /// <param name="cancellationToken">Ends the calls to plugins.</param>
    /// <exception cref="IOException">The pod has to wait.</exception>
    public async Task AllocateAsync(Pod pod, bool isRunning, CancellationToken cancellationToken)
    {
        var uid = pod.Uid();
        if (!isRunning && _records.Damaged.Contains(uid))
        {
            Release(uid);
        }

        foreach (var resource in PodResources.LimitedNames(pod.Spec))
        {
            var isAllocated = _records.Of(uid).Any(allocation => allocation.Resource == resource);
            var isNeeded = isAllocated
                ? !isRunning
                : plugins.Manages(resource) && !ClaimReferences.Provide(pod, resource);
            if (!isNeeded || PodResources.Limits(pod.Spec, resource) == 0)
            {
                continue;
            }

            var gate = _locks.GetOrAdd(resource, _ => new(1));
            await gate.WaitAsync(cancellationToken);
            try
            {
                var allocations = await AssignAsync(pod, plugins.Get(resource), cancellationToken);
                _records.Set(uid, [.. _records.Of(uid).Where(other => other.Resource != resource), .. allocations]);
            }
            finally
            {
                gate.Release();
            }
        }
    }

    public void Release(string uid) => _records.Set(uid, []);

    public IEnumerable<ResourceStatus> HealthOf(Pod pod, string? container)
    {
        foreach (var allocation in Of(pod, container).OrderBy(a => a.Resource, StringComparer.Ordinal))
        {
            var healthy = plugins.Find(allocation.Resource)?.Healthy.Select(device => device.Id).ToHashSet();
            yield return new()
            {
                Name = allocation.Resource,
                Resources = [.. allocation.Devices.Keys.Select(Describe)],
            };

            ResourceHealth Describe(string id) =>
                new()
                {
                    ResourceID = id,
                    Health = healthy?.Contains(id) switch
                    {
                        true => "Healthy",
                        false => "Unhealthy",
                        null => "Unknown",
                    },
                };
        }
    }

    private async Task<List<DeviceAllocation>> AssignAsync(
        Pod pod,
        DevicePluginClient plugin,
        CancellationToken cancellationToken
    )
    {
        var resource = plugin.Resource;
        var available = AvailableTo(pod, plugin);
        var previous = IdsOf(_records.Of(pod.Uid()), resource).ToHashSet();
        List<DeviceAllocation> allocations = [];
        foreach (var container in pod.AllContainers())
        {
            var count = PodResources.Amount(container.Resources?.Limits, resource) ?? 0;
            if (count == 0)
            {
                continue;
            }

            if (count > available.Count)
            {
                throw new IOException(
                    $"container {container.Name} needs {count:0} of {resource}, "
                        + $"but {available.Count} are healthy and free"
                );
            }

            // The scheduler counts an init container's devices as reused by the containers after it.
            var kept = IdsOf(Of(pod, container.Name), resource)
                .Union(IdsOf(allocations, resource))
                .Where(available.ContainsKey)
                .Take((int)count)
                .ToList();
            var candidates = available
                .Keys.OrderBy(previous.Contains)
                .ThenBy(id => id, StringComparer.Ordinal)
                .ToList();
            var choice = new DeviceChoice
            {
                Available = { candidates },
                MustInclude = { kept },
                Size = (int)count,
            };
            var preferred = kept.Count < count ? await plugin.PreferAsync(choice, cancellationToken) : [];
            var ids = kept.Union(preferred.Where(available.ContainsKey)).Union(candidates).Take(choice.Size).ToList();

            var edits = await plugin.AllocateAsync(ids, cancellationToken);
            var devices = ids.ToDictionary(
                id => id,
                id => available[id].Topology?.Nodes.Select(node => node.Id).ToArray() ?? []
            );
            allocations.Add(new(container.Name!, resource, devices, plugin.Options.NeedsPreStart, edits.ToByteArray()));
            if (container.IsSidecar() || pod.Containers().Contains(container))
            {
                ids.ForEach(id => available.Remove(id));
            }
        }

        return allocations;
    }

    private Dictionary<string, PluginDevice> AvailableTo(Pod pod, DevicePluginClient plugin)
    {
        if (_records.Damaged.FirstOrDefault() is { } unknown)
        {
            throw new IOException(
                "cannot tell which devices are free: "
                    + $"the checkpoint of the pod with UID {unknown} is damaged; delete that pod"
            );
        }

        var taken = IdsOf(_records.OfOthers(pod.Uid()), plugin.Resource);
        return plugin.Healthy.ExceptBy(taken, device => device.Id).ToDictionary(device => device.Id);
    }

    private static IEnumerable<string> IdsOf(IEnumerable<DeviceAllocation> allocations, string resource) =>
        allocations
            .Where(allocation => allocation.Resource == resource)
            .SelectMany(allocation => allocation.Devices.Keys);
}
