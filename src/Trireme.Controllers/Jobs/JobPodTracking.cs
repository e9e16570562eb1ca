using Trireme.Api.Jobs;
using Trireme.Api.Models;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Jobs;

/// <summary>Which pods are a Job's, and taking from them the finalizer that holds them back until they are counted.</summary>
internal sealed class JobPodTracking(IApiClient client, IIndexer<Job> jobs, IIndexer<Pod> pods)
{
    private static readonly Projection s_identity = Projection.Parse("metadata{name namespace uid resourceVersion ownerReferences}");

    /// <summary>The Job that controls the pod, as far as the cache knows it.</summary>
    public Job? OwnerOf(Pod pod) => OwnerReferences.OwnerOf(pod, jobs);

    /// <summary>Whether the caches show the Job and its pods at least as new as the API has them.</summary>
    public async Task<bool> IsUpToDateAsync(Job job, LabelRequirements selector, CancellationToken cancellationToken)
    {
        var (uid, space, confirmed) = (job.Metadata.Uid, job.Metadata.Namespace, client.Confirmed());
        var live = await confirmed.ListAsync<Pod>(space, new ListOptions { LabelSelector = selector.ToString(), Projection = s_identity }, cancellationToken);
        if (await confirmed.FindAsync<Job>(space, job.Metadata.Name!, cancellationToken) is not { } newest
            || newest.Metadata.Uid != uid || JobMemory.VersionOf(newest) > JobMemory.VersionOf(job))
        {
            return false;
        }

        var known = pods.ByIndex(ControllerRefManager.ControllerIndex, uid!).Where(p => selector.Matches(p.Metadata.Labels)).ToDictionary(p => p.Metadata.Uid!);
        var there = live.Items.Where(p => OwnerReferences.ControllerOf(p)?.Uid == uid).ToList();
        return there.Count == known.Count
            && there.TrueForAll(p => known.TryGetValue(p.Metadata.Uid!, out var cached) && JobMemory.VersionOf(cached) >= JobMemory.VersionOf(p));
    }

    /// <summary>Takes the finalizer from a pod whose Job is gone or has ended, so that it can be removed.</summary>
    public async Task ReleaseOrphanAsync(string @namespace, string name, CancellationToken cancellationToken)
    {
        if (pods.Get(@namespace, name) is not { } pod || !pod.IsTracked())
        {
            return;
        }

        if (OwnerReferences.ControllerOf(pod) is { } reference)
        {
            if (reference.Kind != Job.Resource.Kind || reference.ApiVersion != Job.Resource.ApiVersion)
            {
                return;
            }

            // The cache may not know the Job yet.
            var job = OwnerOf(pod) ?? await client.Confirmed().FindAsync<Job>(@namespace, reference.Name!, cancellationToken);
            if (job?.Metadata.Uid == reference.Uid && !(JobController.IsOurs(job!) && job!.IsFinished()))
            {
                return;
            }
        }

        // A Job may adopt it at this moment: then it is another version.
        await UntrackAsync(pod, thisVersionOnly: true, cancellationToken);
    }

    /// <summary>Takes the finalizer from a pod; one that is gone has none.</summary>
    /// <exception cref="ApiException">Reason <c>Conflict</c> when it is another pod, or another version where that counts.</exception>
    public async Task UntrackAsync(Pod pod, bool thisVersionOnly, CancellationToken cancellationToken)
    {
        var patch = GuardedPatch.Of(pod.Metadata, thisVersionOnly, metadata: writer =>
        {
            writer.WriteStartArray("$deleteFromPrimitiveList/finalizers"u8);
            writer.WriteStringValue(JobPods.TrackingFinalizer);
            writer.WriteEndArray();
        });

        try
        {
            await client.PatchAsync<Pod>(pod.Metadata.Namespace, pod.Metadata.Name!, Patch.StrategicMerge(patch), null, cancellationToken);
        }
        catch (ApiException e) when (e.IsNotFound)
        {
            // Gone with all its finalizers.
        }
    }
}
