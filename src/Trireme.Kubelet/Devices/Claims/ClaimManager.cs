using System.Collections.Concurrent;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Kubelet.Volumes.Csi;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Kubelet.Devices.Claims;

/// <summary>Has DRA drivers prepare a claim for its first pod on this node, and unprepare it after its last.</summary>
/// <remarks>A claim is checkpointed before any driver hears of it, so that a crash cannot leave it prepared.</remarks>
internal sealed class ClaimManager(KubeletPaths paths, DraDrivers drivers, IApiClient client) : IAsyncDisposable
{
    // Guards changes to the records.
    private readonly Lock _lock = new();
    private readonly PodRecords<ClaimRecord> _records = new(paths, "claims.json", RecordJson.Default.ClaimRecordArray);

    // What this process has had prepared, by claim UID. A checkpoint may date from before a reboot.
    private readonly ConcurrentDictionary<string, PreparedDevice[]> _prepared = new(StringComparer.Ordinal);
    private readonly Turns _turns = new();

    public bool Holds(string podUid) => _records.Of(podUid).Length > 0;

    public IEnumerable<ClaimRecord> Of(Pod pod, string? container) =>
        _records.Of(pod.Uid()).Where(claim => claim.Uses.Any(use => use.Container == container));

    /// <summary>Prepares all claims of a pod. Those of a running pod are taken from its checkpoint.</summary>
    /// <exception cref="IOException">The pod has to wait.</exception>
    public async Task PrepareAsync(Pod pod, bool isRunning, CancellationToken cancellationToken)
    {
        var uid = pod.Uid();
        foreach (
            var reference in ClaimReferences
                .Of(pod)
                .ExceptBy(_records.Of(uid).Select(claim => claim.Name), reference => reference.Name)
        )
        {
            Add(uid, await ReadAsync(pod, reference, cancellationToken));
        }

        foreach (var claim in _records.Of(uid).Where(claim => !isRunning || claim.Prepared is null))
        {
            await _turns.TakeAsync(claim.Key(), stop => PrepareClaimAsync(uid, claim, stop), cancellationToken);
        }
    }

    /// <exception cref="IOException">A driver failed or is missing. The pod keeps that claim.</exception>
    public async Task UnprepareAsync(string podUid, CancellationToken cancellationToken)
    {
        foreach (var claim in _records.Of(podUid))
        {
            await _turns.TakeAsync(claim.Key(), stop => UnprepareClaimAsync(podUid, claim, stop), cancellationToken);
        }
    }

    public IEnumerable<ResourceStatus> HealthOf(Pod pod, string? container) =>
        from claim in _records.Of(pod.Uid())
        from use in claim.Uses
        where use.Container == container
        from device in claim.DevicesFor(use)
        group drivers.HealthOf(device) by use.StatusName into resource
        select new ResourceStatus
        {
            Name = resource.Key,
            Resources = [.. resource.DistinctBy(health => health.ResourceID)],
        };

    public ValueTask DisposeAsync() => _turns.DisposeAsync();

    private async Task<ClaimRecord> ReadAsync(Pod pod, ClaimReference reference, CancellationToken cancellationToken)
    {
        var claim = await client.GetAsync<ResourceClaim>(pod.Namespace(), reference.Name, cancellationToken);
        var isOwned =
            claim.Metadata.OwnerReferences?.Exists(owner => owner.Controller == true && owner.Uid == pod.Uid()) == true;
        if (reference.IsGenerated && !isOwned)
        {
            throw new IOException($"ResourceClaim {reference.Name} was not created for this pod");
        }

        if (
            claim.Status is not { Allocation: { } allocation, ReservedFor: { } users }
            || !users.Exists(user => user.Uid == pod.Uid())
        )
        {
            throw new IOException($"ResourceClaim {reference.Name} is not allocated and reserved for this pod");
        }

        var devices = (allocation.Devices?.Results ?? []).Select(result => new DeviceId(
            result.Driver!,
            result.Pool!,
            result.Device!
        ));
        return new(pod.Namespace(), reference.Name, claim.Metadata.Uid!, [.. devices], reference.Uses, Prepared: null);
    }

    private void Add(string podUid, ClaimRecord claim)
    {
        // Without this check, a pod whose driver was never installed could not be deleted.
        foreach (var driver in claim.Drivers())
        {
            drivers.Require(driver);
        }

        lock (_lock)
        {
            // A force-deleted pod may still hold an earlier claim of this name, or an earlier allocation of this claim.
            foreach (var old in _records.OfOthers(podUid).Where(other => other.Key() == claim.Key()))
            {
                if (old.Uid != claim.Uid)
                {
                    throw new IOException(
                        $"old ResourceClaim with same name {old.Name} and different UID {old.Uid} still exists"
                    );
                }

                if (!old.Allocated.SequenceEqual(claim.Allocated))
                {
                    throw new IOException($"an earlier allocation of ResourceClaim {old.Name} is still prepared");
                }
            }

            _records.Set(podUid, [.. _records.Of(podUid), claim]);
        }
    }

    private async Task PrepareClaimAsync(string podUid, ClaimRecord claim, CancellationToken cancellationToken)
    {
        if (!_prepared.TryGetValue(claim.Uid, out var devices))
        {
            devices = _prepared[claim.Uid] = await drivers.PrepareAsync(claim, cancellationToken);
        }

        lock (_lock)
        {
            _records.Set(
                podUid,
                [.. _records.Of(podUid).Select(own => own.Uid == claim.Uid ? own with { Prepared = devices } : own)]
            );
        }
    }

    private async Task UnprepareClaimAsync(string podUid, ClaimRecord claim, CancellationToken cancellationToken)
    {
        if (!_records.OfOthers(podUid).Any(other => other.Uid == claim.Uid))
        {
            _prepared.TryRemove(claim.Uid, out _);
            await drivers.UnprepareAsync(claim, cancellationToken);
        }

        lock (_lock)
        {
            _records.Set(podUid, [.. _records.Of(podUid).Where(own => own.Uid != claim.Uid)]);
        }
    }
}
