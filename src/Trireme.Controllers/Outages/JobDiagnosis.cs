using System.Collections.Concurrent;
using Trireme.Api;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Outages;

/// <summary>Finds Jobs that have failed, unless a later Job of the same owner has succeeded.</summary>
internal sealed class JobDiagnosis
{
    private const int MaxRemembered = 1000;

    // A CronJob's failure holds until its next success. Other Jobs may never run again.
    private static readonly TimeSpan s_lifetime = TimeSpan.FromDays(1);

    // Stored times are whole seconds, from the clocks of several servers.
    private static readonly TimeSpan s_clockError = TimeSpan.FromSeconds(5);

    private readonly TimeProvider _time;
    private readonly IIndexer<Namespace> _namespaces;
    private readonly IIndexer<Job> _jobs;
    private readonly IIndexer<CronJob> _cronJobs;
    private readonly Func<IReadOnlyCollection<Job>> _failed;

    // A TTL or a history limit can remove a Job before anybody has heard of its failure.
    private readonly ConcurrentDictionary<Subject, Failure> _removed = new();

    public JobDiagnosis(ControllerContext context, Action changed)
    {
        _time = context.TimeProvider;
        _namespaces = context.Informers.For<Namespace>().Indexer;
        _cronJobs = context.Informers.For<CronJob>().Indexer;
        var jobs = context.Informers.For<Job>();
        _jobs = jobs.Indexer;
        _failed = Indices.Subset(_jobs, "failed", HasFailed);
        jobs.AddEventHandler(new ResourceEventHandler<Job>(OnDelete: Remember));
        jobs.AddEventHandler(ResourceEventHandler.When<Job>(HasFailed, changed));
    }

    /// <summary>Continues what the previous leader reported about CronJobs whose failed Jobs are gone.</summary>
    public void Inherit(IEnumerable<Outage> outages)
    {
        var visible = _failed().Select(SubjectOf).ToHashSet();
        foreach (var outage in outages)
        {
            if (
                outage.Subject.Split(' ', '/') is [var kind, var space, var name]
                && new Subject(kind, space, name) is var subject
                && !visible.Contains(subject)
                && CronJobOf(subject)?.Spec
                    is { FailedJobsHistoryLimit: 0 }
                        or { JobTemplate.Spec.TtlSecondsAfterFinished: not null }
            )
            {
                _removed.TryAdd(subject, new(subject, new("JobFailed", "its last Job has failed"), outage.Since));
            }
        }
    }

    public IEnumerable<Symptom> Symptoms()
    {
        ForgetEnded();
        var successes = new Dictionary<string, ILookup<Subject, Job>>();
        return _failed()
            .Where(job => job.Metadata.DeletionTimestamp is null || IsRemovedAutomatically(job))
            .Select(FailureOf)
            .Concat(_removed.Values)
            .OrderByDescending(failure => failure.At)
            .DistinctBy(failure => failure.Subject)
            .Where(failure => IsCurrent(failure) && !HasSucceededSince(failure))
            .Select(failure => new Symptom(failure.Subject, failure.Cause, OutageKind.JobFailed)
            {
                Since = failure.At,
            });

        bool HasSucceededSince(Failure failure)
        {
            var space = failure.Subject.Namespace;
            if (!successes.TryGetValue(space, out var jobs))
            {
                successes[space] = jobs = _jobs.List(space).Where(HasSucceeded).ToLookup(SubjectOf);
            }

            return jobs[failure.Subject].Any(job => job.Status!.CompletionTime > failure.At);
        }
    }

    private static JobCondition? FailedCondition(Job job) =>
        job.Status?.Conditions?.Find(condition => condition is { Type: "Failed", Status: "True" });

    private static bool HasFailed(Job job) => FailedCondition(job) is not null;

    private static bool HasSucceeded(Job job) => job.Status?.CompletionTime is not null;

    private static Subject SubjectOf(Job job) =>
        OwnerReferences.ControllerOf(job) is { } owner
            ? Subject.OfReference(owner.Kind, job.Metadata.Namespace, owner.Name)
            : Subject.Of(job);

    private static Failure FailureOf(Job job)
    {
        var (condition, subject) = (FailedCondition(job)!, SubjectOf(job));
        var name = subject == Subject.Of(job) ? "it" : $"its Job {job.Metadata.Name}";
        var reason = Cause.Truncate(condition.Message is { Length: > 0 } message ? message : condition.Reason);
        var at = condition.LastTransitionTime ?? job.Metadata.CreationTimestamp ?? default;
        return new(subject, new("JobFailed", $"{name} has failed: {reason}"), at);
    }

    private CronJob? CronJobOf(Subject subject) =>
        subject.Kind == CronJob.Resource.Kind ? _cronJobs.Get(subject.Namespace, subject.Name) : null;

    private bool IsCurrent(Failure failure)
    {
        if (failure.Subject.Kind != CronJob.Resource.Kind)
        {
            return _time.GetUtcNow() - failure.At < s_lifetime;
        }

        return CronJobOf(failure.Subject) is { Spec.Suspend: not true } cronJob
            && cronJob.Metadata.CreationTimestamp <= failure.At
            && !(cronJob.Status?.LastSuccessfulTime > failure.At);
    }

    // Whoever deletes a failed Job by hand has seen it.
    private bool IsRemovedAutomatically(Job job) =>
        job.Spec?.TtlSecondsAfterFinished <= (_time.GetUtcNow() + s_clockError - FailureOf(job).At).TotalSeconds
        || CronJobOf(SubjectOf(job))?.Spec?.FailedJobsHistoryLimit == 0;

    private void Remember(Job job)
    {
        if (HasSucceeded(job))
        {
            if (_removed.TryGetValue(SubjectOf(job), out var earlier) && job.Status!.CompletionTime > earlier.At)
            {
                _removed.TryRemove(earlier.Subject, out _);
            }
        }
        else if (HasFailed(job) && IsRemovedAutomatically(job))
        {
            ForgetEnded();
            var failure = FailureOf(job);
            var neighbors = _removed.Keys.Count(subject => subject.Namespace == failure.Subject.Namespace);
            if (neighbors == 0 || _removed.Count < MaxRemembered)
            {
                _removed.AddOrUpdate(failure.Subject, failure, (_, known) => known.At > failure.At ? known : failure);
            }
        }
    }

    private void ForgetEnded()
    {
        foreach (var (subject, failure) in _removed)
        {
            var hasOwner = CronJobOf(subject) is not null || _namespaces.Get(null, subject.Namespace) is not null;
            if (!hasOwner || !IsCurrent(failure))
            {
                _removed.TryRemove(subject, out _);
            }
        }
    }

    private sealed record Failure(Subject Subject, Cause Cause, DateTimeOffset At);
}
