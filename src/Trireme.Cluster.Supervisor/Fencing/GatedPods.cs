using System.Collections.Concurrent;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;

namespace Trireme.Cluster.Fencing;

/// <summary>Opens the <see cref="FencingGate"/> of listed pods, and deletes gated pods of unreachable nodes.</summary>
internal sealed class GatedPods(IApiClient client, TimeProvider time)
{
    // Pods stay gated for as long as their node has no watchdog, so the reads for them are paced.
    private static readonly TimeSpan s_checkPeriod = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, long> _checkedAt = new(StringComparer.Ordinal);

    /// <summary>While true, no pod is deleted.</summary>
    public Func<bool> IsPaused { get; init; } = static () => false;

    /// <summary>Called with each pod that it has deleted.</summary>
    public Action<Pod>? Deleted { get; init; }

    /// <summary>Handles the gated pods of one node. They and the Lease may be stale.</summary>
    /// <exception cref="ApiException">A pod has changed, or a request was refused.</exception>
    /// <exception cref="ApiUnavailableException">The API did not answer.</exception>
    public Task ReconcileAsync(string node, IEnumerable<Pod> pods, Lease? lease, CancellationToken cancellationToken)
    {
        var listed = lease is null ? [] : FencingRecord.Of(lease).Pods;
        var byListing = pods.ToLookup(pod => listed.Contains(pod.Metadata.Uid!));
        return Task.WhenAll(
            byListing[true]
                .Select(pod => OpenAsync(pod, cancellationToken))
                .Append(CheckUnlistedAsync(node, [.. byListing[false]], cancellationToken))
        );
    }

    // Without the taint, or with a toleration of it, the replacement could be bound to the same node again.
    private static bool IsStranded(Pod pod, Node? node) =>
        node?.Spec?.Taints?.Find(t => t is { Key: WellKnownTaints.Unreachable, Effect: TaintEffect.NoSchedule })
            is { } taint
        && !new Tolerations(pod.Spec?.Tolerations).Tolerate(taint)
        && pod.Metadata.OwnerReferences?.Exists(owner => owner.Controller == true) == true
        && pod.Metadata.DeletionGracePeriodSeconds != 0;

    private async Task CheckUnlistedAsync(string name, List<Pod> pods, CancellationToken cancellationToken)
    {
        var isDue = !_checkedAt.TryGetValue(name, out var checkedAt) || time.GetElapsedTime(checkedAt) >= s_checkPeriod;
        if (pods.Count == 0 || !isDue)
        {
            return;
        }

        _checkedAt[name] = time.GetTimestamp();
        var node = await client.Confirmed().FindAsync<Node>(null, name, cancellationToken);
        await Task.WhenAll(
            pods.GroupBy(pod => pod.Metadata.Namespace!)
                .Select(async group =>
                {
                    var podNamespace = await client.FindAsync<Namespace>(null, group.Key, cancellationToken);
                    await Task.WhenAll(group.Select(pod => CheckAsync(pod, podNamespace, node, cancellationToken)));
                })
        );
    }

    private async Task CheckAsync(Pod pod, Namespace? podNamespace, Node? node, CancellationToken cancellationToken)
    {
        if (!FencingGate.AppliesTo(pod, podNamespace, node) || pod.Status?.Phase is not (null or PodPhase.Pending))
        {
            await OpenAsync(pod, cancellationToken);
        }
        else if (IsStranded(pod, node) && !IsPaused())
        {
            var stillGated = new DeleteRequest(
                0,
                PreconditionUid: pod.Metadata.Uid,
                PreconditionResourceVersion: pod.Metadata.ResourceVersion
            );
            await client.DeleteAsync<Pod>(pod.Metadata.Namespace, pod.Metadata.Name!, stillGated, cancellationToken);
            Deleted?.Invoke(pod);
        }
    }

    // Through the status subresource, so that a failed webhook for pod updates does not hold the pod back.
    private async Task OpenAsync(Pod pod, CancellationToken cancellationToken)
    {
        var opened = pod.Clone();
        opened.Metadata.Labels?.Remove(FencingGate.Label);
        await client.UpdateStatusAsync(opened, cancellationToken);
    }
}
