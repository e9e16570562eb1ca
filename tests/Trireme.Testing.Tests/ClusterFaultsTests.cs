using System.Net;
using k8s;
using k8s.LeaderElection;
using k8s.LeaderElection.ResourceLock;
using Trireme.TestKit;
using static Trireme.Testing.Tests.Objects;

namespace Trireme.Testing.Tests;

/// <summary>Each on a fork of the fixture's cluster, which has the ConfigMap <c>a</c>.</summary>
public sealed class ClusterFaultsTests(ClusterFaultsTests.Prepared prepared) : IClassFixture<ClusterFaultsTests.Prepared>, IAsyncLifetime
{
    private readonly CancellationTokenSource _deadline = Eventually.Deadline();
    private TestCluster _cluster = null!;

    private IKubernetes Client => _cluster.Client;

    public async ValueTask InitializeAsync()
    {
        _cluster = await prepared.Cluster.ForkAsync(Stop);
        await Client.CreateAsync("a");
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _deadline.Dispose();
    }

    [Fact]
    public async Task A_conflict_hits_the_writes_that_it_names_as_often_as_it_is_told()
    {
        await Client.CreateAsync("b");
        var fault = _cluster.Faults.Conflict(new() { Resource = "configmaps", Name = "a" }, times: 2);

        await Client.SetAsync("b", "2");
        Assert.Contains("the object has been modified", await RefusedAsync(HttpStatusCode.Conflict, () => Client.SetAsync("a", "2")));
        Assert.Equal("1", await Client.ValueAsync("a"));
        await RefusedAsync(HttpStatusCode.Conflict, () => Client.SetAsync("a", "2"));
        await Client.SetAsync("a", "2");

        Assert.Equal(2, fault.Hits);
    }

    [Fact]
    public async Task An_error_lasts_until_it_is_ended_and_spares_the_cluster_itself()
    {
        await using (_cluster.Faults.Fail(new(), HttpStatusCode.ServiceUnavailable, times: 100))
        {
            await RefusedAsync(HttpStatusCode.ServiceUnavailable, Client.NamesAsync);
            await _cluster.ApplyAsync("{apiVersion: v1, kind: ConfigMap, metadata: {name: b}}", Stop);
        }

        Assert.Equal(["a", "b"], await Client.NamesAsync());
        Assert.Throws<ArgumentOutOfRangeException>(() => _cluster.Faults.Fail("pods", HttpStatusCode.OK));
        Assert.Throws<ArgumentException>(() => new RequestFilter { Verb = "PUT" });
    }

    [Fact]
    public async Task A_write_whose_answer_is_lost_has_happened()
    {
        _cluster.Faults.LoseAnswer("configmaps", times: 2);

        await Assert.ThrowsAsync<HttpRequestException>(() => Client.CreateAsync("a"));
        await Assert.ThrowsAsync<HttpRequestException>(() => Client.CreateAsync("b"));

        Assert.Equal(["a", "b"], await Client.NamesAsync());
    }

    [Fact]
    public async Task A_request_that_is_held_comes_after_the_next_one()
    {
        var fault = _cluster.Faults.Delay(new() { Verb = "patch" }, Timeout.InfiniteTimeSpan, times: 1);
        var slow = Client.SetAsync("a", "slow");
        await fault.FirstHit.WaitAsync(_deadline.Token);
        await Client.SetAsync("a", "fast");
        Assert.False(slow.IsCompleted);

        await fault.DisposeAsync();
        await slow;

        Assert.Equal("slow", await Client.ValueAsync("a"));
    }

    [Fact]
    public async Task Stale_reads_show_the_past_and_watches_catch_up_afterwards()
    {
        await using var watch = await Client.WatchAsync(_deadline.Token);
        var next = watch.MoveNextAsync().AsTask();
        await using (var fault = await _cluster.Faults.StaleReadsAsync("configmaps", Stop))
        {
            await Client.SetAsync("a", "2");
            await Client.CreateAsync("b");
            await fault.FirstHit.WaitAsync(_deadline.Token);

            Assert.Equal("1", await Client.ValueAsync("a"));
            Assert.Equal(["a"], await Client.NamesAsync());
            Assert.False(next.IsCompleted);
        }

        Assert.True(await next);
        Assert.Equal(("2", "2"), (watch.Current.Object.Data["v"], await Client.ValueAsync("a")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Watches_are_closed_or_expire(bool expire)
    {
        List<Exception> errors = [];
        await using var watch = await Client.WatchAsync(_deadline.Token, errors.Add);

        Assert.Equal(0, _cluster.Faults.CloseWatches("secrets"));
        Assert.Equal(1, expire ? _cluster.Faults.ExpireWatches("configmaps") : _cluster.Faults.CloseWatches("configmaps"));

        Assert.False(await watch.MoveNextAsync());
        Assert.Equal(expire ? [410] : [], errors.Select(e => Assert.IsType<KubernetesException>(e).Status.Code));
    }

    [Fact]
    public async Task A_leader_loses_its_Lease_and_gets_it_back()
    {
        using var elector = new LeaderElector(new(new LeaseLock(Client, "default", "lead", "me"))
        {
            LeaseDuration = TimeSpan.FromSeconds(3), RenewDeadline = TimeSpan.FromSeconds(2), RetryPeriod = TimeSpan.FromMilliseconds(100),
        });
        var leads = false;
        elector.OnStartedLeading += () => Volatile.Write(ref leads, true);
        elector.OnStoppedLeading += () => Volatile.Write(ref leads, false);
        var running = elector.RunAndTryToHoldLeadershipForeverAsync(_deadline.Token);
        await Eventually.HoldsAsync(() => Volatile.Read(ref leads), "it leads");

        await using (await _cluster.Faults.TakeLeaseAsync("default", "lead", Stop))
        {
            await Eventually.HoldsAsync(() => !Volatile.Read(ref leads) && elector.GetLeader() == "trireme-testing", "it knows of another leader");
            var lease = await Client.CoordinationV1.ReadNamespacedLeaseAsync("lead", "default", cancellationToken: Stop);
            await RefusedAsync(HttpStatusCode.Conflict, () => Client.CoordinationV1.ReplaceNamespacedLeaseAsync(lease, "lead", "default", cancellationToken: Stop));
        }

        await Eventually.HoldsAsync(() => Volatile.Read(ref leads), "it leads again");
        await _deadline.CancelAsync();
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Assert.Contains("not found", (await Assert.ThrowsAsync<TestClusterException>(() => _cluster.Faults.TakeLeaseAsync("default", "none", Stop))).Message);
    }

    public sealed class Prepared() : ClusterFixture(ApiOnly);
}
