using Trireme.Api.Devices;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Controllers.ResourceClaims;

/// <summary>Frees the devices of pods that will never run again, and deletes the claims generated for them.</summary>
internal sealed class ClaimReleaseController : Controller
{
    private const string ByPod = "pod";

    // A pod that the cache misses entirely, between two lists, causes no event.
    private static readonly TimeSpan s_recheck = TimeSpan.FromSeconds(10);

    private readonly IIndexer<Pod> _pods;
    private readonly IIndexer<ResourceClaim> _claims;

    public ClaimReleaseController(ControllerContext context)
        : base("resourceclaim-release-controller", context, 10)
    {
        _pods = context.Informers.For<Pod>().Indexer;
        _claims = context.Informers.For<ResourceClaim>().Indexer;
        _claims.AddIndex(ByPod, PodUids);
        context.Informers.For<Pod>().AddEventHandler(new(OnPod, (_, pod) => OnPod(pod), EnqueueClaims));
        context.Informers.For<ResourceClaim>().AddEventHandler(new(Enqueue, (_, claim) => Enqueue(claim)));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        if (_claims.Get(key.Namespace, key.Name) is not { } claim)
        {
            return ReconcileResult.Done;
        }

        var result = ReconcileResult.Done;
        HashSet<string?> finished = [];
        foreach (
            var consumer in claim.Status?.ReservedFor?.FindAll(each =>
                each is { ApiGroup: null or "", Resource: "pods" }
            ) ?? []
        )
        {
            var pod = _pods.Get(key.Namespace, consumer.Name!);
            if (pod?.Metadata.Uid != consumer.Uid)
            {
                // The cache may be behind the scheduler, and a running pod must never lose its devices.
                pod = await Client.Confirmed().FindAsync<Pod>(key.Namespace, consumer.Name!, cancellationToken);
                result = ReconcileResult.After(s_recheck);
            }

            if (pod is null || pod.Metadata.Uid != consumer.Uid || IsDone(pod))
            {
                finished.Add(consumer.Uid);
            }
        }

        try
        {
            await ReleaseAsync(claim, finished, cancellationToken);
        }
        catch (ApiException e) when (e.IsNotFound)
        {
            return ReconcileResult.Done;
        }

        return result;
    }

    // A terminating pod on a node may still use its devices, even if the node is unreachable.
    private static bool IsDone(Pod pod) =>
        pod.IsTerminal() || pod is { Metadata.DeletionTimestamp: not null, Spec.NodeName: null or "" };

    private static IEnumerable<string> PodUids(ResourceClaim claim) =>
        (claim.Status?.ReservedFor ?? [])
            .Select(consumer => consumer.Uid)
            .Union([claim.OwningPod()?.Uid])
            .OfType<string>();

    private async Task ReleaseAsync(ResourceClaim claim, HashSet<string?> finished, CancellationToken cancellationToken)
    {
        var isDeleted = claim.Metadata.DeletionTimestamp is not null;
        if (finished.Count > 0 || (isDeleted && claim.IsProtected() && claim.Status?.ReservedFor is null or []))
        {
            claim = claim.Clone();
            claim.Unreserve(consumer => finished.Contains(consumer.Uid));
            claim = await Client.UpdateStatusAsync(claim, cancellationToken);
            if (claim.Status?.Allocation is null && claim.Metadata.Finalizers?.Remove(DeviceClaims.Finalizer) == true)
            {
                await Client.UpdateAsync(claim, cancellationToken);
            }
        }

        // The garbage collector deletes the claims of pods that are gone.
        var owner = claim.OwningPod() is { Name: { } name } ? _pods.Get(claim.Metadata.Namespace, name) : null;
        var hasOutlivedOwner = owner is not null && claim.IsOwnedBy(owner) && IsDone(owner);
        if (hasOutlivedOwner && !isDeleted && claim.Status?.ReservedFor is null or [])
        {
            var request = new DeleteRequest(PreconditionUid: claim.Metadata.Uid);
            await Client.DeleteAsync<ResourceClaim>(
                claim.Metadata.Namespace,
                claim.Metadata.Name!,
                request,
                cancellationToken
            );
        }
    }

    private void OnPod(Pod pod)
    {
        if (IsDone(pod))
        {
            EnqueueClaims(pod);
        }
    }

    private void EnqueueClaims(Pod pod)
    {
        foreach (var claim in _claims.ByIndex(ByPod, pod.Metadata.Uid ?? ""))
        {
            Enqueue(claim);
        }
    }
}
