using Trireme.Api.Jobs;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.TestKit.Client;

namespace Trireme.Controllers.Tests.Jobs;

/// <summary>A controller may die between any two requests: no pod is counted twice, none is lost, and none is started for nothing.</summary>
public sealed class JobDeathTests
{
    public static TheoryData<int, bool> Deaths => [.. Enumerable.Range(1, 12).SelectMany(write => new[] { (write, true), (write, false) })];

    [Fact]
    public async Task A_new_leader_waits_until_its_caches_show_what_the_old_one_has_written()
    {
        await using var bench = await JobBench.StartAsync(new JobSpec { Completions = 3, Parallelism = 1 });
        var (api, pod) = (bench.Harness.Api, (await bench.UntilActiveAsync(1))[0]);
        await bench.Harness.EndTermAsync();
        await bench.EndAsync(pod);
        await bench.UntilAsync(() => bench.Harness.Informers.For<Pod>().Indexer.Get(Objects.Ns, pod.Metadata.Name!)?.IsTerminal() == true);

        // From here on the informer of pods hears nothing, and the old leader counts the pod.
        api.Intercept = call => call is { Verb: "list" or "watch", Resource: "pods", Key.Namespace: "" } ? new ApiUnavailableException("cut off") : null;
        api.CloseWatches();
        await bench.Harness.ChangeAsync<Pod>(pod.Metadata.Name!, p => p.Metadata.Finalizers = null);
        await bench.Harness.ChangeAsync<Job>(JobBench.Name, j => (j.Status!.Succeeded, j.Status.Active, j.Status.Ready) = (1, 0, 0), status: true);
        bench.Harness.StartTerm();
        await bench.Harness.StaysAsync(() => bench.Active.Count == 0 && bench.Status.Succeeded == 1, TimeSpan.FromSeconds(20));

        api.Intercept = null;
        await bench.UntilActiveAsync(1);
        Assert.Equal(1, bench.Status.Succeeded);
    }

    /// <param name="write">Which of the controller's writes is its last.</param>
    /// <param name="done">Whether that one still has its effect.</param>
    [Theory]
    [MemberData(nameof(Deaths))]
    public async Task Whoever_takes_over_counts_each_pod_once(int write, bool done)
    {
        await using var bench = new JobBench();
        var writes = 0;

        // Whether the controller is dead for this request; the test itself writes the status of pods only.
        Exception? Die(ApiCall call, bool now)
        {
            if (!call.IsWrite || call is { Resource: "pods", Subresource: "status" } or { Resource: "jobs.batch", Verb: "create" })
            {
                return null;
            }

            var count = now ? Interlocked.Increment(ref writes) : Volatile.Read(ref writes);
            return count >= write ? new ApiUnavailableException("dead") : null;
        }

        bench.Harness.Api.Intercept = call => Die(call, now: !done);
        bench.Harness.Api.LoseAnswer = call => done ? Die(call, now: true) : null;
        bench.Harness.Add(c => new Controllers.Jobs.JobController(c));
        await bench.Harness.StartAsync();
        await bench.CreateAsync(new JobSpec { Completions = 3, Parallelism = 3 });

        var (fails, hasTakenOver) = (true, false);
        for (var round = 0; round < 4000 && bench.Job?.IsFinished() != true; round++)
        {
            if (!hasTakenOver && Volatile.Read(ref writes) >= write)
            {
                await bench.Harness.EndTermAsync();
                (bench.Harness.Api.Intercept, bench.Harness.Api.LoseAnswer, hasTakenOver) = (null, null, true);
                bench.Harness.StartTerm();
            }

            foreach (var pod in bench.Active.Where(_ => round % 10 == 0))
            {
                await bench.EndAsync(pod, exitCode: fails ? 1 : 0);
                fails = false;
            }

            bench.Harness.Time.Advance(TimeSpan.FromMilliseconds(50));
            await Task.Delay(2);
        }

        Assert.True(writes >= write, "The controller writes less often: take numbers away");
        await bench.UntilFinishedAsync("SuccessCriteriaMet:CompletionsReached", "Complete:CompletionsReached");
        Assert.Equal((3, 1), (bench.Status.Succeeded, bench.Status.Failed));
        Assert.Equal(4, bench.Harness.Api.PeekAll<Pod>(Objects.Ns).Count);
    }
}
