using System.Globalization;
using System.Net;
using System.Text.Json;
using Trireme.Api.Devices;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Resource.V1;
using Trireme.Client;
using Trireme.Primitives;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Scheduler.Devices;

/// <summary>Writes allocations and reservations, and waits for the cache to show them.</summary>
/// <remarks>
/// A write without a response may still be applied. So each is conditional on the claim's version, and is repeated
/// until the API answers. A claim that has become unusable causes an <see cref="InvalidOperationException"/>.
/// </remarks>
internal sealed class ClaimWriter(IApiClient client, ClaimCache cache, TimeProvider time)
{
    private const int MaxServerErrors = 5;

    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(1);

    /// <summary>Reserves a claim, and stores the allocation with that if the claim had none when it was seen.</summary>
    public Task ReserveAsync(
        ResourceClaim seen,
        AllocationResult allocation,
        Pod pod,
        CancellationToken cancellationToken
    ) =>
        RetryAsync(
            async () =>
            {
                var claim = await ReadAsync(seen, cancellationToken);
                if (claim is not { Metadata.DeletionTimestamp: null } || claim.Metadata.Uid != seen.Metadata.Uid)
                {
                    throw new InvalidOperationException($"resourceclaim \"{seen.Metadata.Name}\" was deleted");
                }

                if (claim.Status?.Allocation is null && seen.Status?.Allocation is null)
                {
                    if (!claim.IsProtected())
                    {
                        (claim.Metadata.Finalizers ??= []).Add(DeviceClaims.Finalizer);
                        claim = await client.UpdateAsync(claim, cancellationToken);
                    }

                    claim.Status = new() { Allocation = allocation };
                }
                else if (!Allocations.AreSame(allocation, claim.Status?.Allocation))
                {
                    throw new InvalidOperationException(
                        $"the allocation of resourceclaim \"{seen.Metadata.Name}\" changed"
                    );
                }

                if (!claim.IsReservedFor(pod))
                {
                    claim.Reserve(pod);
                    await client.UpdateStatusAsync(claim, cancellationToken);
                }
            },
            cancellationToken
        );

    /// <summary>Gives up what an earlier attempt reserved for a pod that is still pending.</summary>
    public Task ReleaseAsync(ResourceClaim seen, Pod pod, CancellationToken cancellationToken) =>
        RetryAsync(
            async () =>
            {
                // The previous leader may have bound the pod without our cache showing it yet.
                var isPending = await ReadAsync(pod, cancellationToken) is { Spec.NodeName: null or "" };
                if (
                    !isPending
                    || await ReadAsync(seen, cancellationToken) is not { } claim
                    || claim.Metadata.Uid != seen.Metadata.Uid
                )
                {
                    return;
                }

                claim.Unreserve(consumer => consumer.Uid == pod.Metadata.Uid);
                await client.UpdateStatusAsync(claim, cancellationToken);
                if (claim.Metadata.Name == DeviceClaims.ExtendedName(pod.Metadata) && claim.IsOwnedBy(pod))
                {
                    var request = new DeleteRequest(PreconditionUid: claim.Metadata.Uid);
                    await client.DeleteAsync<ResourceClaim>(
                        claim.Metadata.Namespace,
                        claim.Metadata.Name,
                        request,
                        cancellationToken
                    );
                }
            },
            cancellationToken
        );

    public Task<ResourceClaim> CreateAsync(ExtendedClaim extended, CancellationToken cancellationToken) =>
        client.CreateAsync(extended.Claim, cancellationToken);

    /// <summary>Tells the kubelet which claim holds the pod's extended resources; null for none.</summary>
    public Task RecordAsync(Pod pod, ExtendedClaim? extended, CancellationToken cancellationToken)
    {
        var body = GuardedPatch.Of(pod.Metadata, thisVersionOnly: false, beside: json =>
        {
            json.WriteStartObject("status");
            json.WritePropertyName("extendedResourceClaimStatus");
            json.WriteRawValue(extended is null ? "null"u8 : ModelJson.ToUtf8(extended.Status));
            json.WriteEndObject();
        });
        return client.PatchAsync<Pod>(
            pod.Metadata.Namespace,
            pod.Metadata.Name!,
            Patch.Merge(body),
            "status",
            cancellationToken
        );
    }

    /// <summary>Whether the cache has this version of a claim, or a later one.</summary>
    public bool IsCached(ResourceClaim claim) =>
        cache.Get(NamespacedName.Of(claim)) is { } cached && VersionOf(cached) >= VersionOf(claim);

    /// <summary>Waits until the cache shows the claim as it is stored now, however long the API is down.</summary>
    public async Task WaitUntilCachedAsync(ResourceClaim claim, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                // Read again each round: a cache that had to relist never sees a claim that was deleted meanwhile.
                if (
                    await ReadAsync(claim, cancellationToken) is not { } stored
                    || await HoldsSoonAsync(() => IsCached(stored), cancellationToken)
                )
                {
                    return;
                }
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException or JsonException)
            {
                await Task.Delay(s_longestPause, time, cancellationToken);
            }
        }
    }

    /// <summary>Waits until the drivers report the devices of a reserved and cached claim as ready.</summary>
    public async Task WaitForDevicesAsync(NamespacedName key, Pod pod, CancellationToken cancellationToken)
    {
        var areReady = false;
        while (!areReady)
        {
            areReady = await HoldsSoonAsync(Check, cancellationToken);
        }

        bool Check()
        {
            if (cache.Get(key) is not { } claim || !claim.IsReservedFor(pod))
            {
                throw new InvalidOperationException($"resourceclaim \"{key.Name}\" is no longer reserved for the pod");
            }

            return BindingConditions.Failure(claim, time.GetUtcNow()) is { } failure
                ? throw new InvalidOperationException(failure)
                : BindingConditions.AreMet(claim);
        }
    }

    private static long VersionOf(ResourceClaim claim) =>
        long.Parse(claim.Metadata.ResourceVersion!, CultureInfo.InvariantCulture);

    private Task<T?> ReadAsync<T>(T seen, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> =>
        client.Confirmed().FindAsync<T>(seen.Metadata.Namespace, seen.Metadata.Name!, cancellationToken);

    private async Task<bool> HoldsSoonAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        Task? timeout = null;
        for (var change = cache.NextChange; !condition(); change = cache.NextChange)
        {
            timeout ??= Task.Delay(s_longestPause, time, cancellationToken);
            if (await Task.WhenAny(timeout, change) == timeout)
            {
                await timeout;
                return false;
            }
        }

        return true;
    }

    private async Task RetryAsync(Func<Task> write, CancellationToken cancellationToken)
    {
        var serverErrors = 0;
        for (var attempt = 0; ; attempt++)
        {
            try
            {
                await write();
                return;
            }
            catch (Exception e)
                when (e is ApiUnavailableException or ApiException { IsConflict: true }
                    || (
                        e is ApiException { Code: >= HttpStatusCode.InternalServerError }
                        && ++serverErrors < MaxServerErrors
                    )
                )
            {
                // The first retry is immediate: most conflicts come from another pod that shares the claim.
                var pause = attempt == 0 ? TimeSpan.Zero : Backoff.Exponential(s_firstPause, s_longestPause, attempt);
                await Task.Delay(pause, time, cancellationToken);
            }
        }
    }
}
