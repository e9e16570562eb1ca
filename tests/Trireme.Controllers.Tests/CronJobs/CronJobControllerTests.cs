using Trireme.Api.Jobs;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Controllers.CronJobs;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Tests.CronJobs;

public sealed class CronJobControllerTests
{
    private static readonly TimeSpan s_second = TimeSpan.FromSeconds(1);

    [Fact]
    public async Task A_job_is_started_when_the_schedule_says_so_and_called_by_its_minute()
    {
        await using var harness = await StartAsync(new CronJobSpec { Schedule = "10 4 * * *", TimeZone = "Europe/Berlin" });

        await harness.UntilAsync(() => Jobs(harness).Count == 1, s_second);
        var start = new DateTimeOffset(2026, 1, 2, 4, 10, 0, TimeSpan.FromHours(1));
        var job = Jobs(harness)[0];
        Assert.Equal($"tick-{start.ToUnixTimeSeconds() / 60}", job.Metadata.Name);
        Assert.Equal("2026-01-02T04:10:00+01:00", job.Metadata.Annotations!["batch.kubernetes.io/cronjob-scheduled-timestamp"]);
        Assert.Equal("tick", OwnerReferences.ControllerOf(job)!.Name);
        await harness.UntilAsync(() => Cron(harness).Status?.LastScheduleTime == start);
        Assert.Equal(job.Metadata.Uid, Assert.Single(Cron(harness).Status!.Active!).Uid);

        await FinishAsync(harness, job);
        await harness.UntilAsync(() => Cron(harness).Status is { Active: null or { Count: 0 }, LastSuccessfulTime: not null });
    }

    [Theory]
    [InlineData("Allow", 2)]
    [InlineData("Forbid", 1)]
    [InlineData("Replace", 1)]
    public async Task What_still_runs_decides_by_policy(string policy, int running)
    {
        await using var harness = await StartAsync(new CronJobSpec { Schedule = "* * * * *", ConcurrencyPolicy = policy });
        await harness.UntilAsync(() => Cron(harness).Status?.Active?.Count == 1, s_second, by: SoonAfterStart(1));
        var first = Jobs(harness)[0].Metadata.Name;

        await harness.UntilAsync(() => harness.Events.All.Any(e => e.Reason == "JobAlreadyActive") || Jobs(harness).Exists(j => j.Metadata.Name != first), s_second, by: SoonAfterStart(2));
        await harness.UntilAsync(() => Cron(harness).Status!.Active!.Count == running && Jobs(harness).Count == running);

        Assert.Equal(policy != "Replace", Jobs(harness).Exists(j => j.Metadata.Name == first));
        Assert.DoesNotContain(harness.Events.All, e => e.Reason is "UnexpectedJob" or "MissingJob");
    }

    [Fact]
    public async Task After_a_time_without_a_controller_only_the_last_start_is_made_and_the_rest_is_told()
    {
        await using var harness = await StartAsync(new CronJobSpec { Schedule = "* * * * *", Suspend = true });
        harness.Time.Advance(TimeSpan.FromHours(3));

        await harness.ChangeAsync<CronJob>("tick", c => c.Spec!.Suspend = false);

        await harness.UntilAsync(() => Jobs(harness).Count > 0);
        Assert.Single(Jobs(harness));
        await harness.UntilEventAsync(e => e.Reason == "TooManyMissedTimes");
    }

    [Fact]
    public async Task A_start_whose_deadline_has_passed_is_told_and_not_made()
    {
        await using var harness = await StartAsync(new CronJobSpec { Schedule = "0 * * * *", Suspend = true, StartingDeadlineSeconds = 60 });
        harness.Time.Advance(TimeSpan.FromMinutes(75));

        await harness.ChangeAsync<CronJob>("tick", c => c.Spec!.Suspend = false);

        await harness.UntilEventAsync(e => e is { Reason: "MissSchedule", Message: "Missed scheduled time to start a job: Fri, 02 Jan 2026 04:00:00 +0000" });
        Assert.Empty(Jobs(harness));
    }

    [Fact]
    public async Task A_start_is_not_made_twice_when_the_controller_dies_before_it_says_so()
    {
        await using var harness = await StartAsync(new CronJobSpec { Schedule = "10 3 * * *" });
        harness.Api.Intercept = call => call is { Resource: "cronjobs.batch", Subresource: "status" } ? new ApiUnavailableException("dead") : null;
        await harness.UntilAsync(() => Jobs(harness).Count == 1, s_second);
        await harness.EndTermAsync();

        // Its Job has ended and is gone from the list of active ones before anybody looked.
        await FinishAsync(harness, Jobs(harness)[0]);
        harness.Api.Intercept = null;
        harness.StartTerm();

        await harness.UntilAsync(() => Cron(harness).Status is { LastScheduleTime: not null, LastSuccessfulTime: not null });
        await harness.StaysAsync(() => Jobs(harness).Count == 1, TimeSpan.FromMinutes(5), s_second);
        Assert.DoesNotContain(harness.Events.All, e => e.Reason == "UnexpectedJob");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Of_the_jobs_that_have_ended_only_the_newest_are_kept(int limit)
    {
        await using var harness = await StartAsync(new CronJobSpec { Schedule = "* * * * *", SuccessfulJobsHistoryLimit = limit });
        for (var i = 1; i <= 3; i++)
        {
            await harness.UntilAsync(() => Jobs(harness).Exists(j => !j.IsFinished()), s_second, by: SoonAfterStart(i));
            await FinishAsync(harness, Jobs(harness).Single(j => !j.IsFinished()));
        }

        await harness.UntilAsync(() => Jobs(harness).Count(j => j.IsFinished()) == limit);
        Assert.DoesNotContain(harness.Events.All, e => e.Reason is "UnexpectedJob" or "MissingJob");
    }

    private static async Task<ControllerHarness> StartAsync(CronJobSpec spec)
    {
        var harness = new ControllerHarness();
        harness.Add(c => new CronJobController(c));
        await harness.StartAsync();
        var pod = new PodSpec { RestartPolicy = "Never", Containers = [new Container { Name = "c", Image = "x" }] };
        spec.JobTemplate = new JobTemplateSpec { Spec = new JobSpec { Template = new PodTemplateSpec { Spec = pod } } };
        await harness.Api.CreateAsync(new CronJob { Metadata = new ObjectMeta { Namespace = Objects.Ns, Name = "tick" }, Spec = spec }, harness.Token);
        return harness;
    }

    /// <summary>For a schedule of every minute: where the clock waits for a start, so that the next one is not due before the test has seen it.</summary>
    private static DateTimeOffset SoonAfterStart(int number) => new(2026, 1, 2, 3, 4 + number, 10, TimeSpan.Zero);

    private static CronJob Cron(ControllerHarness harness) => harness.Api.Peek<CronJob>(Objects.Ns, "tick")!;

    private static List<Job> Jobs(ControllerHarness harness) => [.. harness.Api.PeekAll<Job>(Objects.Ns)];

    private static Task FinishAsync(ControllerHarness harness, Job job) => harness.ChangeAsync<Job>(
        job.Metadata.Name!,
        done =>
        {
            var now = harness.Time.GetUtcNow();
            done.Status = new JobStatus
            {
                StartTime = now,
                CompletionTime = now,
                Conditions = [.. new[] { "SuccessCriteriaMet", "Complete" }.Select(t => new JobCondition { Type = t, Status = "True", LastTransitionTime = now })],
            };
        },
        status: true);
}
