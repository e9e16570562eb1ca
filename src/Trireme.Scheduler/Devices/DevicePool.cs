using Trireme.Api.Devices;
using Trireme.Api.Models.Resource.V1;

namespace Trireme.Scheduler.Devices;

/// <summary>The newest generation of a driver's pool, assembled from its slices. Immutable.</summary>
internal sealed class DevicePool
{
    private readonly Dictionary<string, PoolDevice> _byName = [];

    public DevicePool(string id, IReadOnlyCollection<ResourceSlice> published)
    {
        Id = id;
        var slices = DevicePools.Newest(published);
        Devices =
        [
            .. slices.SelectMany(slice => slice.Devices ?? [], (slice, device) => new PoolDevice(this, slice, device)),
        ];
        NeedsBinding = Devices.Exists(device => device.Spec.BindingConditions is [_, ..]);
        var isComplete = slices.TrueForAll(slice => slice.Pool?.ResourceSliceCount == slices.Count);
        Problem = isComplete ? Index(slices) : "is incomplete";
    }

    public string Id { get; }

    public List<PoolDevice> Devices { get; }

    /// <summary>What the partitions of the pool's devices draw from.</summary>
    public Dictionary<(string Set, string Name), decimal> Counters { get; } = [];

    /// <summary>Whether pods may have to wait for its devices to be attached.</summary>
    public bool NeedsBinding { get; }

    /// <summary>Why nothing may be allocated from it, or null.</summary>
    public string? Problem { get; }

    public PoolDevice? Find(string? name) => _byName.GetValueOrDefault(name ?? "");

    private string? Index(List<ResourceSliceSpec> slices)
    {
        HashSet<string> sets = [];
        foreach (var set in slices.SelectMany(slice => slice.SharedCounters ?? []))
        {
            if (!sets.Add(set.Name!))
            {
                return "has a duplicate counter set";
            }

            foreach (var (name, counter) in set.Counters ?? [])
            {
                Counters[(set.Name!, name)] = counter.Value?.Value ?? 0;
            }
        }

        foreach (var device in Devices)
        {
            if (!_byName.TryAdd(device.Spec.Name!, device))
            {
                return "has a duplicate device";
            }

            if (device.Counters.Exists(consumed => !Counters.ContainsKey(consumed.Counter)))
            {
                return "has a device that consumes an undefined counter";
            }
        }

        return null;
    }
}
