using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Backups;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>A slow workload delays only itself.</summary>
public sealed class BackupFairnessTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly TaskCompletionSource<bool> _never = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_round_with_a_slow_volume_gets_an_incomplete_set_in_time_which_a_good_one_replaces()
    {
        await using var site = new BackedUpSite();
        site.AddVolume("slow", [1]);
        site.AddVolume("quick", [2]);
        var finished = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        site.Volumes.BeforeCapture = (handle, stop) =>
            handle == "rbd/slow" ? finished.Task.WaitAsync(stop) : Task.CompletedTask;
        using var repository = site.Open();
        var scheduler = new BackupScheduler(site.Api, site.Context, site);
        await scheduler.BeginRoundAsync(site.Policy, Token);

        var round = scheduler.TakeDueAsync(repository, () => site.Policy, Token);
        await Eventually.HoldsAsync(
            () => site.Annotation("quick", BackupAnnotations.Last) is not null,
            "the other volume is saved"
        );
        Assert.False((await scheduler.PlanAsync(site.Policy, Token)).IsSetDue);
        site.Advance(TimeSpan.FromMinutes(10));
        await WriteDueSetAsync();
        Assert.Equal(BackupState.Incomplete, Assert.Single(await site.ListAsync()).State);
        finished.SetResult();
        await round;
        await WriteDueSetAsync();

        Assert.Equal(BackupState.Good, Assert.Single(await site.ListAsync()).State);

        async Task WriteDueSetAsync()
        {
            Assert.True((await scheduler.PlanAsync(site.Policy, Token)).IsSetDue);
            await new SetWriter(site.Api, site.Context, repository, site.Policy).WriteAsync(
                await site.SaveSnapshotAsync(repository),
                null,
                Token
            );
            Assert.False((await scheduler.PlanAsync(site.Policy, Token)).IsSetDue);
            site.Advance(TimeSpan.FromSeconds(10));
        }
    }

    [Fact]
    public async Task A_claim_whose_backup_crashed_waits_and_a_backup_without_it_is_not_good()
    {
        await using var site = new BackedUpSite();
        site.AddVolume("data", [1]);
        await site.SetIntervalAsync("data", "30m");
        await site.CreateAsync();
        site.Advance(TimeSpan.FromHours(6));
        using var repository = site.Open();
        var scheduler = new BackupScheduler(site.Api, site.Context, site);
        var plan = await scheduler.BeginRoundAsync(site.Policy, Token);

        var name = await site.SaveSnapshotAsync(repository);
        await new SetWriter(site.Api, site.Context, repository, site.Policy).WriteAsync(name, null, Token);
        await scheduler.RecordCrashAsync(plan.Due, plan, "killed", Token);

        Assert.Equal(BackupState.Incomplete, await site.StateOfAsync(name));
        Assert.Empty((await scheduler.PlanAsync(site.Policy, Token)).Due);
        site.Advance(TimeSpan.FromMinutes(5));
        Assert.Single((await scheduler.PlanAsync(site.Policy, Token)).Due);
    }

    [Theory]
    [InlineData("other", "b", false, true)]
    [InlineData("slow", "b", true, true)]
    [InlineData("slow", "b", false, false)]
    [InlineData("other", "a", false, false)]
    public void One_namespace_or_node_cannot_take_all_places(
        string space,
        string node,
        bool hasOwnInterval,
        bool starts
    )
    {
        var queue = new WorkloadQueue(_time);
        var slow = Enumerable.Range(0, 5).Select(_ => Start(queue, "slow", "a", false, _ => { })).ToList();

        Assert.Equal(starts, Start(queue, space, node, hasOwnInterval, _ => { }).IsCompleted);
        Assert.Equal(2, slow.Count(started => started.IsCompleted));
    }

    [Fact]
    public async Task Hanging_hooks_give_their_places_to_the_same_namespace()
    {
        var queue = new WorkloadQueue(_time);
        await Task.WhenAll(
            Enumerable.Range(0, 2).Select(_ => Start(queue, "shop", "a", false, inHooks => inHooks(true)))
        );
        var next = Start(queue, "shop", "a", false, _ => { });
        Assert.False(next.IsCompleted);

        _time.Advance(TimeSpan.FromSeconds(5));

        await next.WaitAsync(Eventually.Limit, Token);
    }

    /// <summary>Completes when the workload, which never ends, has its place.</summary>
    private Task Start(WorkloadQueue queue, string space, string node, bool hasOwnInterval, Action<Action<bool>> begin)
    {
        var started = new TaskCompletionSource();
        var claimed = new ClaimedVolume(
            new PersistentVolumeClaim(),
            new PersistentVolume(),
            new(space, "", "", "", 0) { Node = node }
        );
        _ = queue.RunAsync(
            new([claimed], []),
            hasOwnInterval,
            inHooks =>
            {
                begin(inHooks);
                started.SetResult();
                return _never.Task;
            },
            Token
        );
        return started.Task;
    }
}
