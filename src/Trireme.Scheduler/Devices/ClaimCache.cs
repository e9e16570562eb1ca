using Trireme.Api.Devices;
using Trireme.Api.Models.Resource.V1;
using Trireme.Client;

namespace Trireme.Scheduler.Devices;

/// <summary>
/// The watched claims, and the allocations that this scheduler has decided but not yet seen. Thread-safe.
/// </summary>
internal sealed class ClaimCache
{
    private readonly Lock _lock = new();
    private readonly Dictionary<NamespacedName, ResourceClaim> _claims = [];
    private readonly Dictionary<NamespacedName, AllocationResult> _assumed = [];
    private readonly Dictionary<string, HashSet<DeviceRequestAllocationResult>> _byPool = [];
    private TaskCompletionSource? _next;

    /// <summary>Raised with the claim that changed, and whether that may have freed devices.</summary>
    public event Action<NamespacedName, bool>? Changed;

    /// <summary>Completes when the watch next reports a claim.</summary>
    public Task NextChange
    {
        get
        {
            lock (_lock)
            {
                return (_next ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }
        }
    }

    public ResourceClaim? Get(NamespacedName key)
    {
        lock (_lock)
        {
            return _claims.GetValueOrDefault(key);
        }
    }

    public bool IsAssumed(NamespacedName key)
    {
        lock (_lock)
        {
            return _assumed.ContainsKey(key);
        }
    }

    /// <summary>What is allocated from a pool. An allocation that is both assumed and watched counts once.</summary>
    public List<DeviceRequestAllocationResult> AllocatedFrom(string pool)
    {
        lock (_lock)
        {
            return _byPool.TryGetValue(pool, out var results)
                ? [.. results.DistinctBy(result => (result.Device, result.ShareID))]
                : [];
        }
    }

    /// <summary>Records what the watch reports; null for a deleted claim.</summary>
    public void Observe(NamespacedName key, ResourceClaim? claim)
    {
        bool frees;
        lock (_lock)
        {
            _claims.Remove(key, out var old);
            Remove(old?.Status?.Allocation);
            if (claim is not null)
            {
                _claims[key] = claim;
                Add(claim.Status?.Allocation);
            }

            frees = old?.Status?.Allocation is { } before && !Allocations.AreSame(before, claim?.Status?.Allocation);
            _next?.SetResult();
            _next = null;
        }

        Changed?.Invoke(key, frees);
    }

    public void Assume(NamespacedName key, AllocationResult allocation)
    {
        lock (_lock)
        {
            _assumed[key] = allocation;
            Add(allocation);
        }
    }

    /// <summary>Drops an assumption once the watch has shown its outcome. Does nothing the second time.</summary>
    public void Forget(NamespacedName key, AllocationResult allocation)
    {
        bool frees;
        lock (_lock)
        {
            if (_assumed.GetValueOrDefault(key) != allocation)
            {
                return;
            }

            _assumed.Remove(key);
            Remove(allocation);
            frees = !Allocations.AreSame(allocation, _claims.GetValueOrDefault(key)?.Status?.Allocation);
        }

        Changed?.Invoke(key, frees);
    }

    private static IEnumerable<DeviceRequestAllocationResult> Consuming(AllocationResult? allocation) =>
        (allocation?.Devices?.Results ?? []).Where(result => result.AdminAccess != true);

    private void Add(AllocationResult? allocation)
    {
        foreach (var result in Consuming(allocation))
        {
            var pool = DevicePools.IdOf(result);
            if (!_byPool.TryGetValue(pool, out var results))
            {
                _byPool[pool] = results = [];
            }

            results.Add(result);
        }
    }

    private void Remove(AllocationResult? allocation)
    {
        foreach (var result in Consuming(allocation))
        {
            var pool = DevicePools.IdOf(result);
            if (_byPool.TryGetValue(pool, out var results) && results.Remove(result) && results.Count == 0)
            {
                _byPool.Remove(pool);
            }
        }
    }
}
