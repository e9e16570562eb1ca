using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Client;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Rebalancing;

/// <summary>The API calls of a move. They touch only pods.</summary>
internal sealed class MoveWriter(IApiClient client, PodControl pods)
{
    public Pod SurgeFor(Move move) =>
        SurgeFor(
            move.Workload.ReplicaSet,
            move.Replica.Pod,
            SurgePod.TargetsAnnotation,
            string.Join(',', move.Targets)
        );

    /// <summary>A pod to replace another, with an annotation that says what for.</summary>
    public Pod SurgeFor(ReplicaSet owner, Pod original, string annotation, string value)
    {
        var pod = pods.FromTemplate(owner, owner.Spec!.Template!);
        pod.Metadata.Annotations = new Dictionary<string, string>(pod.Metadata.Annotations ?? [])
        {
            [SurgePod.ReplacesAnnotation] = original.Metadata.Uid!,
            [annotation] = value,
        };
        return pod;
    }

    /// <summary>Deletes a surge pod, unless its original was evicted after the cache last saw that.</summary>
    public async Task<bool> TryUndoAsync(Pod surge, Pod original, CancellationToken cancellationToken)
    {
        var isSpare =
            (await ReadAsync(original, cancellationToken))?.IsActive() == true
            && await ReadAsync(surge, cancellationToken) is { Metadata.DeletionTimestamp: null };
        await (isSpare ? DeleteAsync(surge, cancellationToken) : Task.CompletedTask);
        return isSpare;
    }

    /// <summary>Evicts the original, unless the cached surge pod is outdated.</summary>
    /// <returns>The refusal of a budget or webhook, or null.</returns>
    public async Task<ApiException?> TryEvictAsync(Pod original, Pod surge, CancellationToken cancellationToken)
    {
        var current = await ReadAsync(surge, cancellationToken);
        try
        {
            var isCurrent = current?.Metadata.ResourceVersion == surge.Metadata.ResourceVersion;
            await (isCurrent ? EvictAsync(original, cancellationToken) : Task.CompletedTask);
            return null;
        }
        catch (ApiException refusal)
        {
            return refusal;
        }
    }

    /// <summary>Ends a move whose original is gone. Returns whether the surge pod has taken its place.</summary>
    public async Task<bool> FinishAsync(Pod surge, CancellationToken cancellationToken)
    {
        // If the original went early, the ReplicaSet's own replacement may use any node, and may preempt.
        var isPlaced = !string.IsNullOrEmpty(surge.Spec?.NodeName);
        await (isPlaced ? PromoteAsync(surge, cancellationToken) : DeleteAsync(surge, cancellationToken));
        return isPlaced;
    }

    /// <summary>Sets or removes a pod's part in a drain.</summary>
    public Task<Pod> MarkAsync(Pod pod, DrainMark? mark, CancellationToken cancellationToken) =>
        AnnotateAsync(pod, [(DrainMark.Annotation, mark?.ToString())], cancellationToken);

    /// <summary>Reads a pod past the cache.</summary>
    public Task<Pod?> ReadAsync(Pod pod, CancellationToken cancellationToken) =>
        client.Confirmed().FindAsync<Pod>(pod.Metadata.Namespace, pod.Metadata.Name!, cancellationToken);

    /// <exception cref="ApiException">A budget or a webhook refuses.</exception>
    private Task<Status> EvictAsync(Pod pod, CancellationToken cancellationToken)
    {
        var eviction = new Eviction
        {
            Metadata = new() { Namespace = pod.Metadata.Namespace, Name = pod.Metadata.Name },
            DeleteOptions = new() { Preconditions = new() { Uid = pod.Metadata.Uid } },
        };
        return client.CreateSubresourceAsync<Eviction, Status>(
            Pod.Resource,
            pod.Metadata.Namespace,
            pod.Metadata.Name!,
            "eviction",
            eviction,
            cancellationToken
        );
    }

    /// <summary>Turns a surge pod into an ordinary replica.</summary>
    private Task<Pod> PromoteAsync(Pod surge, CancellationToken cancellationToken) =>
        AnnotateAsync(
            surge,
            [
                (SurgePod.ReplacesAnnotation, null),
                (SurgePod.TargetsAnnotation, null),
                (DrainMark.Annotation, null),
                (SurgePod.WaitedAnnotation, surge.IsReady() ? null : "true"),
            ],
            cancellationToken
        );

    private Task<Pod> AnnotateAsync(Pod pod, (string Key, string? Value)[] changes, CancellationToken cancellationToken)
    {
        var patch = GuardedPatch.Of(pod.Metadata, thisVersionOnly: true, metadata: writer =>
        {
            writer.WriteStartObject("annotations");
            Array.ForEach(changes, change => writer.WriteString(change.Key, change.Value));
            writer.WriteEndObject();
        });
        return client.PatchAsync<Pod>(
            pod.Metadata.Namespace,
            pod.Metadata.Name!,
            Patch.Merge(patch),
            null,
            cancellationToken
        );
    }

    public Task DeleteAsync(Pod surge, CancellationToken cancellationToken) =>
        client.DeleteAsync<Pod>(
            surge.Metadata.Namespace,
            surge.Metadata.Name!,
            new DeleteRequest(PreconditionUid: surge.Metadata.Uid),
            cancellationToken
        );
}
