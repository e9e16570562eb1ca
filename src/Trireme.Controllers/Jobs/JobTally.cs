using Trireme.Api;
using Trireme.Api.Jobs;
using Trireme.Api.Models;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.Jobs;

/// <summary>What has been done for a Job in this round.</summary>
/// <param name="Created">Pods that were created.</param>
/// <param name="Removed">Uids of active pods that were deleted.</param>
/// <param name="IsSettled">Whether the cache shows all pods that were created and deleted before.</param>
internal sealed record JobDeeds(int Created, IReadOnlySet<string> Removed, bool IsSettled);

/// <summary>Counts the pods of a Job, each once, whoever dies in the middle.</summary>
/// <remarks>
/// <code>
/// 1. status: the pod's uid stands in uncountedTerminatedPods     (an index of an Indexed Job: in completedIndexes)
/// 2. the pod loses its finalizer
/// 3. status: the uid goes, its counter rises by one
/// </code>
/// A pod with the finalizer whose uid does not stand there is new; a uid there whose pod has no finalizer any more, or is gone, is due for step 3.
/// </remarks>
internal sealed class JobTally
{
    /// <summary>At most so many pods wait to be counted: it keeps the status small.</summary>
    private const int MaxUncounted = 500;

    private readonly JobPlan _plan;
    private readonly JobDeeds _deeds;
    private readonly DateTimeOffset _now;
    private readonly JobVerdict? _verdict;

    public JobTally(JobPlan plan, JobDeeds deeds, DateTimeOffset now, EmulatedVersion version)
    {
        (_plan, _deeds, _now) = (plan, deeds, now);
        Status = plan.Job.Status?.Clone() ?? new JobStatus();
        var active = plan.Active.Where(p => !deeds.Removed.Contains(p.Metadata.Uid!)).ToList();
        Status.Active = active.Count + deeds.Created;
        Status.Ready = active.Count(p => p.IsReady());
        Status.Terminating = plan.Terminating.Count + plan.Active.Count - active.Count;
        _verdict = plan.Verdict ?? (deeds.IsSettled && plan.IsComplete(Status.Active)
            ? new JobVerdict(true, "CompletionsReached", "Reached expected number of succeeded pods")
            : null);
        if (_verdict is null)
        {
            Status.StartTime = Status.StartTime ?? (plan.IsSuspended ? null : now);
            if (deeds.IsSettled && plan.Job.Metadata.DeletionTimestamp is null)
            {
                Suspend(version);
            }
        }
        else
        {
            Set(_verdict.IsSuccess ? JobConditionType.SuccessCriteriaMet : JobConditionType.FailureTarget, "True", _verdict.Reason, _verdict.Message);

            // A Job may be over before it began: suspended, and then told to want less.
            Status.StartTime ??= now;
        }

        Count(plan.Tracked.Select(p => p.Metadata.Uid!).ToHashSet());
        Collect();
    }

    /// <summary>What is to be written: first before the pods of <see cref="LetGo"/> lose their finalizers, then after <see cref="Settle"/>.</summary>
    public JobStatus Status { get; private set; }

    /// <summary>Pods that are accounted for once the status is written.</summary>
    public List<Pod> LetGo { get; } = [];

    /// <summary>What is to be told once the status is written.</summary>
    public List<(string Type, string Reason, string Message)> Events { get; } = [];

    /// <summary>Whether another round is needed for what did not fit into this one.</summary>
    public bool IsFull { get; private set; }

    /// <summary>Counts the pods that have lost their finalizers, and ends the Job when nothing is left of it.</summary>
    /// <param name="written">The status as it is stored now.</param>
    /// <param name="gone">Uids of the pods of <see cref="LetGo"/> that have lost it.</param>
    public void Settle(JobStatus written, IReadOnlySet<string> gone)
    {
        Status = written.Clone();
        Events.Clear();
        Count(_plan.Tracked.Select(p => p.Metadata.Uid!).Where(uid => !gone.Contains(uid)).ToHashSet());
        var uncounted = (Status.UncountedTerminatedPods?.Succeeded?.Count ?? 0) + (Status.UncountedTerminatedPods?.Failed?.Count ?? 0);
        if (_verdict is null || !_deeds.IsSettled || IsFull || uncounted + Status.Active + (Status.Terminating ?? 0) > 0)
        {
            return;
        }

        Set(_verdict.IsSuccess ? JobConditionType.Complete : JobConditionType.Failed, "True", _verdict.Reason, _verdict.Message);
        if (!_verdict.IsSuccess)
        {
            Events.Add(("Warning", _verdict.Reason, _verdict.Message));
            return;
        }

        // The clock of the leader before this one may have been ahead.
        Status.CompletionTime = Status.StartTime > _now ? Status.StartTime : _now;
        if (Status.Succeeded > _plan.Job.Spec!.Completions)
        {
            Events.Add(("Warning", "TooManySucceededPods", "Too many succeeded pods running after completion count reached"));
        }

        Events.Add(("Normal", "Completed", "Job completed"));
    }

    /// <summary>Step 3: what waits to be counted and has lost its finalizer.</summary>
    private void Count(HashSet<string> tracked)
    {
        var uncounted = Status.UncountedTerminatedPods ??= new UncountedTerminatedPods();
        Status.Succeeded += uncounted.Succeeded?.RemoveAll(uid => !tracked.Contains(uid)) ?? 0;
        Status.Failed += uncounted.Failed?.RemoveAll(uid => !tracked.Contains(uid)) ?? 0;
        if (_plan.IsIndexed)
        {
            Status.Succeeded = IndexSet.Parse(Status.CompletedIndexes, _plan.Completions).Count;
        }
    }

    /// <summary>Step 1: what has ended since the last time.</summary>
    private void Collect()
    {
        var uncounted = Status.UncountedTerminatedPods!;
        var done = new List<int>();
        foreach (var pod in _plan.Tracked.OrderBy(p => p.CompletionIndex(_plan.Completions) ?? int.MaxValue))
        {
            if (!MayGo(pod))
            {
                continue;
            }

            var uid = pod.Metadata.Uid!;
            LetGo.Add(pod);
            if (pod.Status?.Phase == PodPhase.Succeeded)
            {
                if (_plan.IsIndexed)
                {
                    done.AddRange(pod.CompletionIndex(_plan.Completions) is { } index && _plan.Done.Contains(index) && !_plan.DoneBefore.Contains(index) ? [index] : []);
                }
                else if (!_plan.UncountedFailed.Contains(uid) && !_plan.UncountedSucceeded.Contains(uid))
                {
                    (uncounted.Succeeded ??= []).Add(uid);
                }
            }
            else if (IsFailure(pod) && !_plan.UncountedFailed.Contains(uid) && _plan.HasPlace(pod) && _plan.Judge(pod).Counts)
            {
                (uncounted.Failed ??= []).Add(uid);
            }

            if (done.Count + (uncounted.Succeeded?.Count ?? 0) + (uncounted.Failed?.Count ?? 0) >= MaxUncounted)
            {
                IsFull = true;
                break;
            }
        }

        if (_plan.IsIndexed)
        {
            var completed = _plan.DoneBefore.Union(IndexSet.Of(done));
            Status.CompletedIndexes = completed.Count == 0 ? null : completed.ToString();
            Status.Succeeded = completed.Count;
            Status.FailedIndexes = _plan.FailedIndexes?.ToString();
        }
    }

    private bool MayGo(Pod pod) =>
        _plan.Job.Metadata.DeletionTimestamp is not null
        || pod.Status?.Phase == PodPhase.Succeeded
        || (_verdict is not null && (!pod.IsActive() || _deeds.Removed.Contains(pod.Metadata.Uid!)))
        || (_plan.IsFailed(pod) && !(pod.CompletionIndex(_plan.Completions) is { } index && _plan.Replaced.GetValueOrDefault(index) == pod));

    /// <summary>Whether a pod that did not succeed has failed: what has to end because the Job failed did, what is not needed any more did not.</summary>
    private bool IsFailure(Pod pod) => _verdict?.IsSuccess switch
    {
        true => pod.Status?.Phase == PodPhase.Failed,
        false => true,
        null => _plan.IsFailed(pod),
    };

    private void Suspend(EmulatedVersion version)
    {
        if (_plan.IsSuspended && Set(JobConditionType.Suspended, "True", "JobSuspended", "Job suspended"))
        {
            Status.StartTime = version.Lacks("MutableSchedulingDirectivesForSuspendedJobs") ? Status.StartTime : null;
            Events.Add(("Normal", "Suspended", "Job suspended"));
        }
        else if (!_plan.IsSuspended && Status.Conditions?.Exists(c => c.Type == JobConditionType.Suspended) == true
            && Set(JobConditionType.Suspended, "False", "JobResumed", "Job resumed"))
        {
            // The deadline counts from here: a Job is not active while it is suspended.
            Status.StartTime = _now;
            Events.Add(("Normal", "Resumed", "Job resumed"));
        }
    }

    /// <returns>Whether that is news.</returns>
    private bool Set(string type, string status, string reason, string message)
    {
        var conditions = Status.Conditions ??= [];
        if (conditions.Find(c => c.Type == type) is { } old)
        {
            if (old.Status == status && old.Reason == reason && old.Message == message)
            {
                return false;
            }

            conditions.Remove(old);
        }

        conditions.Add(new JobCondition { Type = type, Status = status, Reason = reason, Message = message, LastProbeTime = _now, LastTransitionTime = _now });
        return true;
    }
}
