using System.Collections.Concurrent;
using Trireme.Api;
using Trireme.Api.Jobs;
using Trireme.Api.Models;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Jobs;

/// <summary>Runs the pods of a Job until enough of them have succeeded, or too many have failed.</summary>
/// <remarks>
/// 1. Claim pods. 2. <see cref="JobPlan"/> says how the Job stands: create or remove pods. 3. <see cref="JobTally"/> counts those that have ended, each once.
/// Pods of a Job are work that costs something: none is started because a cache is behind. So a round needs a Job that shows what was written
/// last, and before the first round of a term the caches are held against the API: the leader before may have written what they do not show yet.
/// </remarks>
internal sealed class JobController : Controller
{
    private const string ControllerName = "kubernetes.io/job-controller";

    // No Job is called so. The queue holds pods too that have lost their Job and still carry its finalizer.
    private const string PodPrefix = "pod/";

    // Pods of a Job often start and end together: one look for all of them.
    private static readonly TimeSpan s_gatherTime = TimeSpan.FromMilliseconds(200);

    private readonly ISharedInformer<Job> _jobs;
    private readonly ISharedInformer<Pod> _pods;
    private readonly Expectations _expectations;
    private readonly ControllerRefManager _refs;
    private readonly PodControl _podControl;
    private readonly JobPodTracking _tracking;
    private readonly IEventRecorder _events;
    private readonly EmulatedVersion _version;
    private readonly ConcurrentDictionary<NamespacedName, JobMemory> _memories = new();

    public JobController(ControllerContext context)
        : base("job-controller", context, context.Options.Workers("job", 5))
    {
        _version = context.Options.EmulatedVersion;
        _events = context.EventRecorder(Name);
        _expectations = new Expectations(context.TimeProvider);
        _refs = new ControllerRefManager(context.Client, JobPods.TrackingFinalizer);
        _podControl = new PodControl(context.Client, _events, context.NewRandom());
        _jobs = context.Informers.For<Job>();
        _pods = context.Informers.For<Pod>();
        _tracking = new JobPodTracking(context.Client, _jobs.Indexer, _pods.Indexer);
        _ = new OwnedPods<Job>(_jobs, _pods, _expectations, static j => LabelRequirements.Of(j.Spec?.Selector), EnqueueSoon);
        _jobs.AddEventHandler(new ResourceEventHandler<Job>(Enqueue, OnJobUpdated, OnJobDeleted));
        _pods.AddEventHandler(new ResourceEventHandler<Pod>(ReleaseOrphan, (_, now) => ReleaseOrphan(now)));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (key.Name.StartsWith(PodPrefix, StringComparison.Ordinal))
        {
            await _tracking.ReleaseOrphanAsync(key.Namespace, key.Name[PodPrefix.Length..], cancellationToken);
            return ReconcileResult.Done;
        }

        if (_jobs.Indexer.Get(key.Namespace, key.Name) is not { Spec: { Selector: not null, Template.Spec: not null } } job || job.IsFinished() || !IsOurs(job))
        {
            Forget(key);
            return ReconcileResult.Done;
        }

        if (!_memories.TryGetValue(key, out var memory) || memory.Uid != job.Metadata.Uid)
        {
            // What was expected of an earlier Job of this name will never be seen.
            _expectations.Forget(key);
            _memories[key] = memory = new JobMemory(job);
        }

        if (memory.IsNewerThan(job))
        {
            // The event that brings what was written last comes back here.
            return ReconcileResult.Done;
        }

        var selector = LabelRequirements.Of(job.Spec.Selector);
        if (!memory.IsConfirmed && !await _tracking.IsUpToDateAsync(job, selector, cancellationToken))
        {
            return ReconcileResult.After(s_gatherTime);
        }

        try
        {
            memory.IsConfirmed = true;
            return await SyncAsync(key, job, selector, memory, cancellationToken);
        }
        catch
        {
            // Nobody knows what a request has done whose answer was lost.
            memory.IsConfirmed = false;
            throw;
        }
    }

    protected override void OnTermStarted()
    {
        _expectations.Clear();
        _memories.Clear();
    }

    /// <summary>Whether this controller is to manage the Job.</summary>
    internal static bool IsOurs(Job job) => job.Spec?.ManagedBy is null or ControllerName;

    private async Task<ReconcileResult> SyncAsync(NamespacedName key, Job job, LabelRequirements selector, JobMemory memory, CancellationToken cancellationToken)
    {
        // 1.
        var settled = _expectations.IsSatisfied(key);
        var pods = await _refs.ClaimAsync(job, selector, _pods.Indexer, cancellationToken);
        memory.Compare(pods);

        // 2.
        var now = Time.GetUtcNow();
        var plan = new JobPlan(job, pods, memory.LetGo, memory.Failures, now);
        var (created, failure) = (0, default(Exception));
        if (plan.Verdict is not null)
        {
            failure = await DeleteAsync(job, plan.Active, memory, cancellationToken);
        }
        else if (settled && job.Metadata.DeletionTimestamp is null)
        {
            plan.Decide();
            failure = await RemoveAsync(key, job, plan.Remove, memory, cancellationToken);
            (created, var refusal) = await CreateAsync(key, job, plan.Create, cancellationToken);

            // In a namespace that is being deleted no pod is missing.
            failure ??= refusal is ApiException refused && PodControl.IsNamespaceTerminating(refused) ? null : refusal;
        }

        // 3., even when acting failed.
        var tally = new JobTally(plan, new JobDeeds(created, memory.Deleted, settled), now, _version);
        job = await WriteAsync(job, tally, memory, cancellationToken);
        var results = await Task.WhenAll(tally.LetGo.Select(pod => UntrackAsync(pod, memory, cancellationToken)));
        tally.Settle(job.Status!, memory.LetGo);
        await WriteAsync(job, tally, memory, cancellationToken);
        failure ??= results.FirstOrDefault(r => r is not null);
        if (failure is not null)
        {
            throw failure;
        }

        return ReconcileResult.Done.Or(plan.LookAgain).Or(tally.IsFull ? s_gatherTime : null).Or(settled ? null : _expectations.UntilGivenUp(key));
    }

    /// <summary>Writes the status if it is news, and then tells it.</summary>
    private async Task<Job> WriteAsync(Job job, JobTally tally, JobMemory memory, CancellationToken cancellationToken)
    {
        if (!ModelJson.JsonEquals(job.Status, tally.Status))
        {
            var changed = job.Clone();
            changed.Status = tally.Status;
            job = await Client.UpdateStatusAsync(changed, cancellationToken);
            memory.Wrote(job);
        }

        foreach (var (type, reason, message) in tally.Events)
        {
            _events.Event(job, type, reason, message);
        }

        return job;
    }

    private async Task<(int Created, Exception? Failure)> CreateAsync(NamespacedName key, Job job, List<JobSlot> slots, CancellationToken cancellationToken)
    {
        if (slots.Count == 0)
        {
            return (0, null);
        }

        _expectations.ExpectCreations(key, slots.Count);
        var (failure, notCreated) = await SlowStart.RunAsync(slots, slot => _podControl.CreateAsync(job, _podControl.NewPod(job, slot), cancellationToken));
        _expectations.CreationObserved(key, notCreated);
        return (slots.Count - notCreated, failure);
    }

    /// <summary>Removes pods that are not wanted any more and no failures: they lose their finalizers first, so that nobody takes them for such.</summary>
    private async Task<Exception?> RemoveAsync(NamespacedName key, Job job, List<Pod> pods, JobMemory memory, CancellationToken cancellationToken)
    {
        if (pods.Count == 0)
        {
            return null;
        }

        _expectations.ExpectDeletions(key, pods.Select(p => p.Metadata.Uid!));
        var results = await Task.WhenAll(pods.Select(async pod =>
        {
            var failure = await UntrackAsync(pod, memory, cancellationToken) ?? await DeleteAsync(job, [pod], memory, cancellationToken);
            if (failure is not null)
            {
                _expectations.DeletionObserved(key, pod.Metadata.Uid);
            }

            return failure;
        }));
        return results.FirstOrDefault(r => r is not null);
    }

    /// <summary>Deletes pods, each once however long the cache shows it as it was.</summary>
    private async Task<Exception?> DeleteAsync(Job job, List<Pod> pods, JobMemory memory, CancellationToken cancellationToken)
    {
        var results = await Task.WhenAll(pods.Where(p => !memory.Deleted.Contains(p.Metadata.Uid!)).ToList().Select(async pod =>
        {
            var failure = await SlowStart.TryAsync(() => _podControl.DeleteAsync(job, pod, cancellationToken));
            if (failure is null)
            {
                memory.NoteDeleted(pod);
            }

            return failure;
        }));
        return results.FirstOrDefault(r => r is not null);
    }

    private async Task<Exception?> UntrackAsync(Pod pod, JobMemory memory, CancellationToken cancellationToken)
    {
        var failure = await SlowStart.TryAsync(() => _tracking.UntrackAsync(pod, thisVersionOnly: false, cancellationToken));
        if (failure is null)
        {
            memory.NoteLetGo(pod);
        }

        return failure;
    }

    private void Forget(NamespacedName key)
    {
        _expectations.Forget(key);
        _memories.TryRemove(key, out _);
    }

    private void EnqueueSoon(Job job) => Queue.AddAfter(NamespacedName.Of(job), s_gatherTime);

    private void OnJobUpdated(Job old, Job job)
    {
        if (job.IsFinished())
        {
            ReleasePodsOf(job);
        }

        if (old.Metadata.Generation == job.Metadata.Generation)
        {
            EnqueueSoon(job);
        }
        else
        {
            Enqueue(job);
        }
    }

    private void OnJobDeleted(Job job)
    {
        ReleasePodsOf(job);
        Enqueue(job);
    }

    /// <summary>Pods that outlive their Job must not be held back by it.</summary>
    private void ReleasePodsOf(Job job)
    {
        foreach (var pod in _pods.Indexer.ByIndex(ControllerRefManager.ControllerIndex, job.Metadata.Uid!))
        {
            EnqueueOrphan(pod);
        }
    }

    private void EnqueueOrphan(Pod pod)
    {
        if (pod.IsTracked())
        {
            Queue.Add(new NamespacedName(pod.Metadata.Namespace!, PodPrefix + pod.Metadata.Name));
        }
    }

    /// <summary>A pod whose Job is gone or has ended is held back by nobody.</summary>
    private void ReleaseOrphan(Pod pod)
    {
        if (!(_tracking.OwnerOf(pod) is { } job && !job.IsFinished()))
        {
            EnqueueOrphan(pod);
        }
    }
}
