using Trireme.Api;
using Trireme.Api.Schema;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Registry;

/// <summary>How much of a store may be used by ordinary writes.</summary>
/// <param name="MaxBytes">From here on the rest is kept for what the cluster lives by.</param>
/// <param name="BytesInUseAsync">Asks how much is in use, history included; throws <see cref="StoreUnavailableException"/> when nobody says.</param>
public sealed record StoreSpace(long MaxBytes, Func<CancellationToken, Task<long>> BytesInUseAsync);

/// <summary>
/// Keeps the last part of the store for deletes, leases and the cluster's own notes. A store that reaches its quota takes no write at all: no leader is elected, nodes look
/// dead, and an object with a finalizer or a grace period cannot even be deleted.
/// </summary>
/// <remarks>The store is asked once a second while it may be half full, otherwise every 10 s; what this server has let through since is added. Thread-safe.</remarks>
internal sealed class StoreReserve(StoreSpace? space, Func<long> changedBytes, TimeProvider time)
{
    // Far more than a Lease needs, unless it is used to store something else.
    private const int LeaseBytesMax = 4096;

    private const int IntervalsAtRest = 10;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);
    private static readonly GroupResource s_leases = new("coordination.k8s.io", "leases");
    private static readonly GroupResource s_nodes = new("", "nodes");
    private static readonly GroupResource s_bindings = new("rbac.authorization.k8s.io", "clusterrolebindings");

    private long _used;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        (long Bytes, long Changed) committed = (-1, 0);
        while (space is not null)
        {
            var changedBefore = changedBytes();
            try
            {
                // etcd's figure moves only when it commits a batch, so changes since it last moved are not in it.
                var reported = await space.BytesInUseAsync(cancellationToken);
                committed = reported == committed.Bytes ? committed : (reported, changedBefore);
                Volatile.Write(ref _used, reported + changedBytes() - committed.Changed);
            }
            catch (StoreUnavailableException)
            {
                // Nothing is written meanwhile either.
                await Polling.NextAsync(s_interval, time, cancellationToken);
                continue;
            }

            for (var waited = 0; waited < IntervalsAtRest; waited++)
            {
                await Polling.NextAsync(s_interval, time, cancellationToken);
                if (Volatile.Read(ref _used) + changedBytes() - changedBefore >= space.MaxBytes / 2)
                {
                    break;
                }
            }
        }
    }

    /// <summary>Demands room for a version of an object. The one before stays as history: only what halves it at least counts as making room.</summary>
    /// <exception cref="ApiStatusException">403: only the reserve is left.</exception>
    public void Demand(WriteRequest request, string name, long bytes, long bytesBefore)
    {
        if (space is null)
        {
            return;
        }

        if (Volatile.Read(ref _used) >= space.MaxBytes && bytes > bytesBefore / 2 && !MayUse(request, bytes))
        {
            throw new ApiStatusException(ApiStatus.Forbidden(
                request.Resource.Definition.GroupResource,
                name,
                "exceeded quota: the cluster's datastore is full, and the remaining space is reserved for deletes and leases; run 'trireme status' on a server for recovery steps"));
        }

        Interlocked.Add(ref _used, bytes);
    }

    /// <summary>Takes room for something that the cluster can do without; false from five sixths of <see cref="StoreSpace.MaxBytes"/> on, which is 75 % of etcd's quota.</summary>
    public bool TryTakeSpare(long bytes) => TryTake(bytes, space?.MaxBytes / 6 * 5);

    /// <summary>Takes room for as long as ordinary writes get it.</summary>
    public bool TryTakeOrdinary(long bytes) => TryTake(bytes, space?.MaxBytes);

    private bool TryTake(long bytes, long? limit)
    {
        var hasRoom = limit is null || Volatile.Read(ref _used) < limit;
        Interlocked.Add(ref _used, hasRoom ? bytes : 0);
        return hasRoom;
    }

    // A machine may die meanwhile too: it is tainted, fenced and drained, and its pods leave their Services and start elsewhere. Or rights have to be withdrawn.
    private static bool MayUse(WriteRequest request, long bytes) =>
        request.IsForTheCluster || request.User.NodeName is not null || request.User.Name == ClusterIdentities.ControllerManager
        || (request.Resource.Definition.GroupResource is var resource && (resource == s_nodes || resource == s_bindings || (resource == s_leases && bytes <= LeaseBytesMax)));
}
