using System.Collections.Concurrent;
using System.Globalization;
using Trireme.Api.Jobs;
using Trireme.Api.Models;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.CronJobs;

/// <summary>Starts a Job whenever the schedule of a CronJob says so, and removes the oldest that have ended.</summary>
/// <remarks>
/// 1. See what has become of its Jobs. 2. Make the last start that is due, if its deadline and the Jobs that still run allow it. 3. Report. 4. Tidy up.
/// A Job is called by the minute for which it is started: whoever starts it a second time finds it there. Schedules without a time zone mean UTC, whichever
/// machine leads.
/// </remarks>
internal sealed class CronJobController : Controller
{
    private const string Utc = "UTC";
    private const string ScheduledTimestamp = "batch.kubernetes.io/cronjob-scheduled-timestamp";

    private static readonly TimeSpan s_longestSleep = TimeSpan.FromMinutes(10);

    private readonly ISharedInformer<CronJob> _crons;
    private readonly ISharedInformer<Job> _jobs;
    private readonly IEventRecorder _events;
    private readonly ConcurrentDictionary<NamespacedName, DateTimeOffset> _missed = new(); // the last start of each that was told to be too late

    public CronJobController(ControllerContext context)
        : base("cronjob-controller", context, context.Options.Workers("cron-job", 5))
    {
        _events = context.EventRecorder(Name);
        _crons = context.Informers.For<CronJob>();
        _jobs = context.Informers.For<Job>();
        ControllerRefManager.AddIndex(_jobs);
        _crons.AddEventHandler(new ResourceEventHandler<CronJob>(Enqueue, (_, now) => Enqueue(now), Enqueue));
        _jobs.AddEventHandler(new ResourceEventHandler<Job>(EnqueueOwner, (_, now) => EnqueueOwner(now), EnqueueOwner));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_crons.Indexer.Get(key.Namespace, key.Name) is not { Spec: not null } cron)
        {
            _missed.TryRemove(key, out _);
            return ReconcileResult.Done;
        }

        var now = Time.GetUtcNow();
        var jobs = _jobs.Indexer.ByIndex(ControllerRefManager.ControllerIndex, cron.Metadata.Uid!).ToList();
        if (PlanFor(cron, now, out _) is { Due: not null } || Missing(cron, jobs).Any())
        {
            // A start is never made twice: what was written last decides, also about Jobs that have been removed since.
            if (await Client.Confirmed().FindAsync<CronJob>(key.Namespace, key.Name, cancellationToken) is not { Spec: not null } newest)
            {
                return ReconcileResult.Done;
            }

            cron = newest;
        }

        // 1.
        cron = cron.Clone();
        var before = cron.Status?.Clone() ?? new CronJobStatus();
        var status = cron.Status ??= new CronJobStatus();
        var news = new List<(string Type, string Reason, string Message)>();
        jobs.RemoveAll(j => !OwnerReferences.IsControlledBy(j, cron));
        jobs.ForEach(job => Observe(cron, status, job, now, news));
        await ForgetMissingAsync(cron, jobs, news, cancellationToken);

        // 2.
        Exception? failure = null;
        var plan = PlanFor(cron, now, out var complaint);
        if (complaint is var (reason, message))
        {
            _events.Event(cron, "Warning", reason, message);
        }

        if (plan is { Due: { } start } due)
        {
            failure = await SlowStart.TryAsync(() => StartAsync(cron, status, due, start, cancellationToken));
        }

        // 3., even when starting failed.
        if (!ModelJson.JsonEquals(before, status))
        {
            await Client.UpdateStatusAsync(cron, cancellationToken);
        }

        // Not before: what an old version of the CronJob did not know may be no news.
        foreach (var (type, what, text) in news)
        {
            _events.Event(cron, type, what, text);
        }

        // 4.
        await TidyUpAsync(cron, jobs, cancellationToken);
        if (failure is not null)
        {
            throw failure;
        }

        // Not for too long: a clock may be set meanwhile.
        return plan?.Next is { } next ? ReconcileResult.After(next - now).Or(s_longestSleep) : ReconcileResult.Done;
    }

    /// <summary>What is due; null when nothing is to be started until the CronJob is changed.</summary>
    /// <param name="cron">The CronJob.</param>
    /// <param name="now">The time.</param>
    /// <param name="complaint">Reason and message of what keeps it from ever being started.</param>
    private static StartPlan? PlanFor(CronJob cron, DateTimeOffset now, out (string Reason, string Message)? complaint)
    {
        var spec = cron.Spec!;
        complaint = null;
        if (cron.Metadata.DeletionTimestamp is not null || spec.Suspend == true)
        {
            return null;
        }

        if (!TimeZoneInfo.TryFindSystemTimeZoneById(spec.TimeZone ?? Utc, out var zone))
        {
            complaint = ("UnknownTimeZone", $"invalid timeZone: \"{spec.TimeZone}\": unknown time zone {spec.TimeZone}");
            return null;
        }

        try
        {
            var plan = StartPlan.Of(cron, CronSchedule.Parse(spec.Schedule ?? ""), zone, now);
            complaint = plan.Next is null ? ("InvalidSchedule", $"invalid schedule: {spec.Schedule} : it matches no date") : null;
            return plan;
        }
        catch (FormatException e)
        {
            complaint = ("UnparseableSchedule", $"unparseable schedule: \"{spec.Schedule}\" : {e.Message}");
            return null;
        }
    }

    /// <summary>Takes a Job that has ended off the list of active ones, and takes note of one that was started just before somebody died.</summary>
    private static void Observe(CronJob cron, CronJobStatus status, Job job, DateTimeOffset now, List<(string Type, string Reason, string Message)> news)
    {
        var listed = status.Active?.Exists(a => a.Uid == job.Metadata.Uid) == true;
        if (StartOf(cron, job) is { } start)
        {
            if (start <= now && !(start <= status.LastScheduleTime))
            {
                status.LastScheduleTime = start;
                if (!listed && !job.IsFinished())
                {
                    (status.Active ??= []).Add(ReferenceTo(job));
                }
            }
        }
        else if (!listed && !job.IsFinished() && job.Metadata.DeletionTimestamp is null)
        {
            news.Add(("Warning", "UnexpectedJob", $"Saw a job that the controller did not create or forgot: {job.Metadata.Name}"));
        }

        if (job.Ending() is not { } ending)
        {
            return;
        }

        if (listed)
        {
            status.Active!.RemoveAll(a => a.Uid == job.Metadata.Uid);
            news.Add(("Normal", "SawCompletedJob", $"Saw completed job: {job.Metadata.Name}, condition: {ending.Type}"));
        }

        if (ending.Type == JobConditionType.Complete && job.Status!.CompletionTime is { } completed && !(completed <= status.LastSuccessfulTime))
        {
            status.LastSuccessfulTime = completed;
        }
    }

    /// <summary>For which start this controller made the Job; null when somebody else made it.</summary>
    private static DateTimeOffset? StartOf(CronJob cron, Job job) =>
        KubernetesTime.TryParse(job.Metadata.Annotations?.GetValueOrDefault(ScheduledTimestamp) ?? "", out var start) && job.Metadata.Name == NameFor(cron, start)
            ? start
            : null;

    private static ObjectReference ReferenceTo(Job job) => new()
    {
        Kind = job.Kind,
        ApiVersion = job.ApiVersion,
        Namespace = job.Metadata.Namespace,
        Name = job.Metadata.Name,
        Uid = job.Metadata.Uid,
        ResourceVersion = job.Metadata.ResourceVersion,
    };

    private static IEnumerable<ObjectReference> Missing(CronJob cron, List<Job> jobs) => (cron.Status?.Active ?? []).Where(a => !jobs.Exists(j => j.Metadata.Uid == a.Uid));

    private async Task ForgetMissingAsync(CronJob cron, List<Job> jobs, List<(string Type, string Reason, string Message)> news, CancellationToken cancellationToken)
    {
        foreach (var active in Missing(cron, jobs).ToList())
        {
            // The cache may not know it yet.
            if ((await Client.Confirmed().FindAsync<Job>(cron.Metadata.Namespace, active.Name!, cancellationToken))?.Metadata.Uid != active.Uid)
            {
                cron.Status!.Active!.Remove(active);
                news.Add(("Normal", "MissingJob", $"Active job went missing: {active.Name}"));
            }
        }
    }

    private async Task StartAsync(CronJob cron, CronJobStatus status, StartPlan plan, DateTimeOffset start, CancellationToken cancellationToken)
    {
        if (plan.MissedMany)
        {
            _events.Event(cron, "Warning", "TooManyMissedTimes", "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew");
        }

        if (plan.IsTooLate)
        {
            // Nothing keeps a record of it but this: it stays due until the next start is.
            if (_missed.TryGetValue(NamespacedName.Of(cron), out var told) && told == start)
            {
                return;
            }

            _missed[NamespacedName.Of(cron)] = start;
            _events.Event(cron, "Warning", "MissSchedule", $"Missed scheduled time to start a job: {start.UtcDateTime.ToString("ddd, dd MMM yyyy HH:mm:ss '+0000'", CultureInfo.InvariantCulture)}");
            return;
        }

        if (status.Active is { Count: > 0 } running)
        {
            if (cron.Spec!.ConcurrencyPolicy == ConcurrencyPolicy.Forbid)
            {
                _events.Event(cron, "Normal", "JobAlreadyActive", "Not starting job because prior execution is running and concurrency policy is Forbid");
                return;
            }

            if (cron.Spec.ConcurrencyPolicy == ConcurrencyPolicy.Replace)
            {
                foreach (var active in running.ToList())
                {
                    await DeleteAsync(cron, active.Name!, active.Uid!, cancellationToken);
                    running.Remove(active);
                }
            }
        }

        if (await CreateAsync(cron, start, cancellationToken) is { } job)
        {
            if (!job.IsFinished() && status.Active?.Exists(a => a.Uid == job.Metadata.Uid) != true)
            {
                (status.Active ??= []).Add(ReferenceTo(job));
            }

            status.LastScheduleTime = start;
        }
    }

    /// <returns>The Job of this start, made now or before; null when another object has its name.</returns>
    private async Task<Job?> CreateAsync(CronJob cron, DateTimeOffset start, CancellationToken cancellationToken)
    {
        var job = NewJob(cron, start);
        try
        {
            var created = await Client.CreateAsync(job, cancellationToken);
            _events.Event(cron, "Normal", "SuccessfulCreate", $"Created job {created.Metadata.Name}");
            return created;
        }
        catch (ApiException e) when (e.IsAlreadyExists)
        {
            var there = await Client.Confirmed().FindAsync<Job>(cron.Metadata.Namespace, job.Metadata.Name!, cancellationToken);
            if (there is not null && OwnerReferences.IsControlledBy(there, cron))
            {
                return there;
            }

            _events.Event(cron, "Warning", "FailedCreate", $"Error creating job: {e.Message}");
            return null;
        }
        catch (ApiException e) when (!PodControl.IsNamespaceTerminating(e))
        {
            _events.Event(cron, "Warning", "FailedCreate", $"Error creating job: {e.Message}");
            throw;
        }
    }

    private static string NameFor(CronJob cron, DateTimeOffset start) =>
        string.Create(CultureInfo.InvariantCulture, $"{cron.Metadata.Name}-{start.ToUnixTimeSeconds() / 60}");

    private static Job NewJob(CronJob cron, DateTimeOffset start)
    {
        var template = cron.Spec!.JobTemplate?.Clone() ?? new JobTemplateSpec();
        var local = TimeZoneInfo.ConvertTime(start, TimeZoneInfo.FindSystemTimeZoneById(cron.Spec.TimeZone ?? Utc));
        var annotations = template.Metadata?.Annotations ?? [];
        annotations[ScheduledTimestamp] = local.Offset == TimeSpan.Zero
            ? KubernetesTime.Format(local)
            : local.ToString("yyyy-MM-dd'T'HH:mm:sszzz", CultureInfo.InvariantCulture);
        return new Job
        {
            Metadata = new ObjectMeta
            {
                Namespace = cron.Metadata.Namespace,
                Name = NameFor(cron, start),
                Labels = template.Metadata?.Labels,
                Annotations = annotations,
                OwnerReferences = [OwnerReferences.ToController(cron)],
            },
            Spec = template.Spec,
        };
    }

    /// <summary>Removes the oldest Jobs that have ended beyond the numbers that are to be kept.</summary>
    private async Task TidyUpAsync(CronJob cron, List<Job> jobs, CancellationToken cancellationToken)
    {
        var ended = jobs.Where(j => j.Metadata.DeletionTimestamp is null).ToLookup(j => j.Ending()?.Type);
        foreach (var (type, limit) in new[]
        {
            (JobConditionType.Complete, cron.Spec!.SuccessfulJobsHistoryLimit),
            (JobConditionType.Failed, cron.Spec.FailedJobsHistoryLimit),
        })
        {
            var surplus = ended[type].Count() - (limit ?? int.MaxValue);
            foreach (var job in ended[type].OrderBy(j => j.Status?.StartTime ?? DateTimeOffset.MaxValue).ThenBy(j => j.Metadata.Name, StringComparer.Ordinal).Take(Math.Max(0, surplus)))
            {
                await DeleteAsync(cron, job.Metadata.Name!, job.Metadata.Uid!, cancellationToken);
            }
        }
    }

    private async Task DeleteAsync(CronJob cron, string name, string uid, CancellationToken cancellationToken)
    {
        try
        {
            await Client.DeleteAsync<Job>(cron.Metadata.Namespace, name, new DeleteRequest(PropagationPolicy: "Background", PreconditionUid: uid), cancellationToken);
            _events.Event(cron, "Normal", "SuccessfulDelete", $"Deleted job {name}");
        }
        catch (ApiException e) when (!e.IsConflict)
        {
            _events.Event(cron, "Warning", "FailedDelete", $"Deleted job: {e.Message}");
            throw;
        }
    }

    private void EnqueueOwner(Job job)
    {
        if (OwnerReferences.ControllerOf(job) is { Kind: "CronJob", Name: { } name } owner && _crons.Indexer.Get(job.Metadata.Namespace, name)?.Metadata.Uid == owner.Uid)
        {
            Queue.Add(new NamespacedName(job.Metadata.Namespace ?? "", name));
        }
    }
}
