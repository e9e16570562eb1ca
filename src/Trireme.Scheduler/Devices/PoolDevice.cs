using Trireme.Api.Devices;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Resource.V1;
using Trireme.Cel.Values;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Devices;

/// <summary>A published device, with what each allocation would otherwise parse again.</summary>
internal sealed class PoolDevice(DevicePool pool, ResourceSliceSpec slice, Device spec)
{
    private NodeTerms? _nodes;
    private Value? _selectable;

    public DevicePool Pool => pool;

    public ResourceSliceSpec Slice => slice;

    public Device Spec => spec;

    public bool IsShareable => spec.AllowMultipleAllocations == true;

    public string? NodeName => slice.NodeName ?? spec.NodeName;

    public NodeSelector? NodeSelector => slice.NodeSelector ?? spec.NodeSelector;

    public Taint[] Taints { get; } = DeviceTaints.Of(spec);

    public List<((string Set, string Name) Counter, decimal Amount)> Counters { get; } =
    [
        .. (spec.ConsumesCounters ?? []).SelectMany(
            set => set.Counters ?? [],
            (set, counter) => ((set.CounterSet ?? "", counter.Key), counter.Value.Value?.Value ?? 0)
        ),
    ];

    public Value Selectable => _selectable ??= DeviceSelectors.ValueOf(slice.Driver!, spec);

    public bool IsReachableFrom(NodeInfo node) =>
        NodeSelector is { } selector
            ? (_nodes ??= new NodeTerms(selector)).Match(node.Name, node.Labels)
            : NodeName == node.Name || (slice.AllNodes ?? spec.AllNodes) == true;

    /// <summary>An attribute that equals another only in both type and value; null if the device lacks it.</summary>
    public object? Attribute(string qualifiedName) =>
        spec.Attributes?.FirstOrDefault(entry => Qualify(entry.Key) == qualifiedName).Value is { } attribute
            ? (attribute.Int, attribute.Bool, attribute.String, attribute.Version)
            : null;

    public string Qualify(string name) => DeviceSelectors.Qualify(slice.Driver!, name);
}
