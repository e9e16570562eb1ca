using Trireme.Api;
using Trireme.Api.Models.Resource.V1;

namespace Trireme.Scheduler.Devices;

/// <summary>Applies a device's request policies to a capacity request (KEP-5075).</summary>
internal static class CapacityShares
{
    /// <summary>
    /// Whether the unused device could serve the request. The share is null unless the device is shareable.
    /// </summary>
    public static bool TryCompute(
        PoolDevice device,
        CapacityRequirements? required,
        out Dictionary<string, Quantity>? share
    )
    {
        share = device.IsShareable ? [] : null;
        if (share is null && required is null)
        {
            return true;
        }

        var requests = (required?.Requests ?? [])
            .GroupBy(request => device.Qualify(request.Key), request => request.Value)
            .ToDictionary(same => same.Key, same => same.Max());
        foreach (var (name, capacity) in device.Spec.Capacity ?? [])
        {
            var total = capacity.Value.GetValueOrDefault();
            var consumed = requests.Remove(device.Qualify(name), out var requested)
                ? RoundUp(requested, capacity.RequestPolicy)
                : capacity.RequestPolicy?.Default ?? total;
            if (consumed is not { Value: >= 0 } amount || amount > total)
            {
                return false;
            }

            share?[name] = amount;
        }

        return requests.Count == 0;
    }

    private static Quantity? RoundUp(Quantity requested, CapacityRequestPolicy? policy)
    {
        if (policy?.ValidValues is [_, ..] values)
        {
            return values.Where(value => value >= requested).Min(value => (Quantity?)value);
        }

        if (policy?.ValidRange is not { } range)
        {
            return requested;
        }

        var minimum = range.Min?.Value ?? 0;
        var amount = Math.Max(requested.Value, minimum);
        if (range.Step?.Value is > 0 and var step && (amount - minimum) % step is > 0 and var excess)
        {
            amount += step - excess;
        }

        return amount > range.Max?.Value ? default(Quantity?) : Quantity.Of(amount, requested.Format);
    }
}
