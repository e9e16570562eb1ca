namespace Trireme.Scheduler.Framework;

/// <summary>
/// The pod's extended resources that a DeviceClass provides, decided once for all plugins of a cycle.
/// </summary>
internal sealed class DeviceBackedResources : ICycleStateData
{
    public static readonly CycleStateKey<DeviceBackedResources> Key = new();

    /// <summary>The class of each resource.</summary>
    public SortedDictionary<string, string> Classes { get; } = new(StringComparer.Ordinal);

    /// <summary>A node that advertises the resource itself, through a device plugin, needs no claim.</summary>
    public bool NeedsClaim(string resource, NodeInfo node) =>
        node.Allocatable.Scalar(resource) == 0 && Classes.ContainsKey(resource);

    public ICycleStateData Clone() => this;
}
