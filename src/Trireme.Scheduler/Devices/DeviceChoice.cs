using Trireme.Api;

namespace Trireme.Scheduler.Devices;

/// <summary>A device that could serve a request.</summary>
/// <param name="Option">The request.</param>
/// <param name="Device">The device.</param>
/// <param name="Usage">Of the device's pool.</param>
/// <param name="Share">The capacity to consume; null for the whole device.</param>
/// <param name="Error">A selector's failure, which counts only if the search needs this device.</param>
internal sealed record DeviceChoice(
    RequestOption Option,
    PoolDevice Device,
    PoolUsage Usage,
    Dictionary<string, Quantity>? Share,
    string? Error = null
)
{
    /// <summary>The device's value for each of the option's constraints.</summary>
    public List<object?> Attributes =>
        field ??= Option.Constraints.ConvertAll(constraint =>
            Device.Attribute(constraint.MatchAttribute ?? constraint.DistinctAttribute ?? "")
        );

    public bool IsAvailable =>
        Option.Tolerations.FirstUntolerated(Device.Taints) is null && (Option.IsAdmin || Usage.Fits(Device, Share));
}
