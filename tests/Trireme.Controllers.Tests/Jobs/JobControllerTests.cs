using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Controllers.Jobs;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Tests.Jobs;

public sealed class JobControllerTests
{
    [Fact]
    public async Task A_job_runs_so_many_pods_at_a_time_until_enough_have_succeeded()
    {
        await using var bench = await JobBench.StartAsync(new JobSpec { Completions = 3, Parallelism = 2 });
        var pods = await bench.UntilActiveAsync(2);
        Assert.All(pods, p => Assert.True(p.IsTracked()));
        Assert.All(pods, p => Assert.StartsWith("work-", p.Metadata.Name, StringComparison.Ordinal));

        await bench.EndAsync(pods[0]);
        await bench.UntilAsync(() => bench.Active.Count == 2);
        await bench.EndAsync(pods[1]);
        await bench.UntilAsync(() => bench.Status is { Succeeded: 2, Active: 1 });
        await bench.EndAsync(bench.Active[0]);

        await bench.UntilFinishedAsync("SuccessCriteriaMet:CompletionsReached", "Complete:CompletionsReached");
        Assert.True(bench.Status is { Succeeded: 3, Failed: 0, Active: 0, Ready: 0, Terminating: 0, CompletionTime: not null, StartTime: not null });
        Assert.Equal(3, bench.Harness.Api.Writes.Count(w => w is { Verb: "create", Resource: "pods" }));
        await bench.UntilAsync(() => bench.Harness.Events.All is [.., { Reason: "Completed" }]);
    }

    [Fact]
    public async Task Without_a_number_of_completions_one_success_ends_the_work_once_all_pods_have_ended()
    {
        await using var bench = await JobBench.StartAsync(new JobSpec { Parallelism = 2 });
        var pods = await bench.UntilActiveAsync(2);

        await bench.EndAsync(pods[0]);
        await bench.UntilAsync(() => bench.Status is { Succeeded: 1, Active: 1 });
        await bench.EndAsync(pods[1], exitCode: 1);

        await bench.UntilFinishedAsync("SuccessCriteriaMet:CompletionsReached", "Complete:CompletionsReached");
        Assert.Equal((1, 1), (bench.Status.Succeeded, bench.Status.Failed));
    }

    [Fact]
    public async Task Failures_are_tried_again_after_growing_pauses_until_there_are_too_many()
    {
        await using var bench = await JobBench.StartAsync(new JobSpec { BackoffLimit = 2 });
        foreach (var pause in new[] { 10, 20 })
        {
            var failed = (await bench.UntilActiveAsync(1))[0];
            await bench.EndAsync(failed, exitCode: 1);
            var ended = bench.Harness.Time.GetUtcNow();
            await bench.Harness.UntilAsync(() => bench.Active.Count == 1, by: ended.AddSeconds(pause + 1));
            Assert.InRange(bench.Active[0].Metadata.CreationTimestamp!.Value - ended, TimeSpan.FromSeconds(pause - 1), TimeSpan.FromSeconds(pause + 3));
        }

        await bench.EndAsync((await bench.UntilActiveAsync(1))[0], exitCode: 1);

        await bench.UntilFinishedAsync("FailureTarget:BackoffLimitExceeded", "Failed:BackoffLimitExceeded");
        Assert.Equal(3, bench.Status.Failed);
        await bench.Harness.UntilEventAsync(e => e is { Type: "Warning", Reason: "BackoffLimitExceeded", Message: "Job has reached the specified backoff limit" });
    }

    [Fact]
    public async Task When_a_job_fails_its_other_pods_are_ended_before_it_says_so()
    {
        await using var bench = await JobBench.StartAsync(new JobSpec { Completions = 2, Parallelism = 2, BackoffLimit = 0 });
        var pods = await bench.UntilActiveAsync(2);

        await bench.EndAsync(pods[0], exitCode: 1);
        await bench.UntilAsync(() => bench.Status is { Active: 0, Terminating: 1 });
        Assert.Equal(["FailureTarget:BackoffLimitExceeded"], bench.Conditions);
        await bench.VanishAsync(pods[1]);

        await bench.UntilFinishedAsync("FailureTarget:BackoffLimitExceeded", "Failed:BackoffLimitExceeded");
        Assert.Equal(2, bench.Status.Failed);
    }

    [Fact]
    public async Task A_job_that_is_active_for_too_long_fails()
    {
        await using var bench = await JobBench.StartAsync(new JobSpec { ActiveDeadlineSeconds = 20 });
        var pod = (await bench.UntilActiveAsync(1))[0];

        await bench.Harness.UntilAsync(() => bench.Status.Terminating == 1, TimeSpan.FromSeconds(1));
        await bench.VanishAsync(pod);

        await bench.UntilFinishedAsync("FailureTarget:DeadlineExceeded", "Failed:DeadlineExceeded");
    }

    [Fact]
    public async Task A_suspended_job_has_no_pods_and_begins_anew_when_it_is_resumed()
    {
        await using var bench = await JobBench.StartAsync(new JobSpec { Completions = 2, Parallelism = 2 });
        var pods = await bench.UntilActiveAsync(2);

        await bench.Harness.ChangeAsync<Job>(JobBench.Name, j => j.Spec!.Suspend = true);
        await bench.UntilAsync(() => bench.Status is { Active: 0, Terminating: 2, StartTime: null });
        Assert.Equal(["Suspended:JobSuspended"], bench.Conditions);
        await Task.WhenAll(pods.Select(bench.VanishAsync));
        await bench.UntilAsync(() => bench.Status.Terminating == 0);
        Assert.Equal(0, bench.Status.Failed);

        await bench.Harness.ChangeAsync<Job>(JobBench.Name, j => j.Spec!.Suspend = false);
        await bench.UntilActiveAsync(2);
        await bench.UntilAsync(() => bench.Status.StartTime is not null
            && bench.Harness.Events.All.Select(e => e.Reason).Where(r => r is "Suspended" or "Resumed").SequenceEqual(["Suspended", "Resumed"]));
    }

    [Fact]
    public async Task With_the_replacement_policy_failed_a_pod_is_replaced_only_when_it_has_ended()
    {
        await using var bench = await JobBench.StartAsync(new JobSpec { PodReplacementPolicy = PodReplacementPolicy.Failed });
        var pod = (await bench.UntilActiveAsync(1))[0];

        await bench.Harness.Api.DeleteAsync<Pod>(Objects.Ns, pod.Metadata.Name!, null, bench.Harness.Token);
        await bench.UntilAsync(() => bench.Status is { Active: 0, Terminating: 1 });
        await bench.Harness.StaysAsync(() => bench.Active.Count == 0 && bench.Status.Failed == 0, TimeSpan.FromMinutes(1), TimeSpan.FromSeconds(1));
        await bench.EndAsync(pod, exitCode: 143);
        await bench.VanishAsync(pod);

        await bench.UntilActiveAsync(1);
        Assert.Equal(1, bench.Status.Failed);
    }

    [Fact]
    public async Task A_job_that_others_manage_is_left_alone()
    {
        await using var bench = await JobBench.StartAsync(new JobSpec { ManagedBy = "example.com/mine" });

        await bench.Harness.StaysAsync(() => bench.Active.Count == 0 && bench.Job.Status?.StartTime is null, TimeSpan.FromSeconds(20), TimeSpan.FromSeconds(1));
    }

    [Theory]
    [InlineData("Background")]
    [InlineData("Foreground")]
    public async Task Pods_that_a_deleted_job_leaves_behind_lose_its_finalizer(string propagation)
    {
        await using var bench = await JobBench.StartAsync(new JobSpec());
        var pod = (await bench.UntilActiveAsync(1))[0];

        await bench.Harness.Api.DeleteAsync<Job>(Objects.Ns, JobBench.Name, new DeleteRequest(PropagationPolicy: propagation), bench.Harness.Token);

        await bench.UntilAsync(() => bench.Harness.Api.Peek<Pod>(Objects.Ns, pod.Metadata.Name!)?.IsTracked() == false);
    }

    [Fact]
    public async Task Pods_are_adopted_with_a_finalizer_and_released_without()
    {
        await using var bench = new JobBench();
        bench.Harness.Add(c => new JobController(c));
        bench.Harness.Api.Seed(Objects.Pod("orphan"));
        await bench.Harness.StartAsync();
        await bench.CreateAsync(new JobSpec { ManualSelector = true, Selector = new LabelSelector { MatchLabels = Objects.Web }, Template = JobTemplate() });
        Pod Orphan() => bench.Harness.Api.Peek<Pod>(Objects.Ns, "orphan")!;

        await bench.UntilAsync(() => OwnerReferences.ControllerOf(Orphan())?.Name == JobBench.Name && Orphan().IsTracked());
        Assert.Single(bench.Active);
        await bench.Harness.ChangeAsync<Pod>("orphan", p => p.Metadata.Labels = []);

        await bench.UntilAsync(() => OwnerReferences.ControllerOf(Orphan()) is null && !Orphan().IsTracked() && bench.Active.Count == 2);
    }

    private static PodTemplateSpec JobTemplate()
    {
        var template = Objects.Template();
        template.Spec!.RestartPolicy = "Never";
        return template;
    }
}
