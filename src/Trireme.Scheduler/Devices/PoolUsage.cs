using Trireme.Api;
using Trireme.Api.Models.Resource.V1;

namespace Trireme.Scheduler.Devices;

/// <summary>
/// What is taken of a pool's devices, capacities and counters. A search changes it and changes it back.
/// </summary>
/// <remarks>A share is the capacity that one allocation consumes. A null share is the whole device.</remarks>
internal sealed class PoolUsage
{
    private readonly Dictionary<PoolDevice, (int All, int Exclusive)> _users = [];
    private readonly Dictionary<(PoolDevice, string), decimal> _capacity = [];
    private readonly Dictionary<(string Set, string Name), decimal> _counters = [];

    public PoolUsage(DevicePool pool, IEnumerable<DeviceRequestAllocationResult> allocated)
    {
        foreach (var result in allocated)
        {
            if (pool.Find(result.Device) is { } device)
            {
                Add(device, result.ShareID is null ? null : result.ConsumedCapacity ?? [], 1);
            }
        }
    }

    public bool Fits(PoolDevice device, Dictionary<string, Quantity>? share)
    {
        var users = _users.GetValueOrDefault(device);
        if (users.All == 0)
        {
            return device.Counters.TrueForAll(consumed =>
                _counters.GetValueOrDefault(consumed.Counter) + consumed.Amount
                <= device.Pool.Counters.GetValueOrDefault(consumed.Counter)
            );
        }

        return users.Exclusive == 0
            && share is not null
            && share.All(part =>
                _capacity.GetValueOrDefault((device, part.Key)) + part.Value.Value
                <= device.Spec.Capacity![part.Key].Value?.Value
            );
    }

    /// <summary>Counts one more allocation, or one fewer with a sign of -1.</summary>
    public void Add(PoolDevice device, Dictionary<string, Quantity>? share, int sign)
    {
        var (all, exclusive) = _users.GetValueOrDefault(device);
        _users[device] = (all + sign, exclusive + (share is null ? sign : 0));
        foreach (var (name, amount) in share ?? [])
        {
            _capacity[(device, name)] = _capacity.GetValueOrDefault((device, name)) + (sign * amount.Value);
        }

        // A shared device consumes its counters once.
        if (all == 0 || all + sign == 0)
        {
            foreach (var (counter, amount) in device.Counters)
            {
                _counters[counter] = _counters.GetValueOrDefault(counter) + (sign * amount);
            }
        }
    }
}
