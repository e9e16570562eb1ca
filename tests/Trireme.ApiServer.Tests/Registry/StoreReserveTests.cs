using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Registry;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.Tests.Registry;

public sealed class StoreReserveTests
{
    private const string ConfigMaps = "/api/v1/namespaces/default/configmaps";
    private const string Leases = "/apis/coordination.k8s.io/v1/namespaces/default/leases";

    [Fact]
    public async Task The_last_of_the_store_is_kept_for_deletes_and_leases()
    {
        // A store that says nothing: what fills it here is what the server has counted itself.
        var space = new StoreSpace(50_000, stop => new TaskCompletionSource<long>().Task.WaitAsync(stop));
        await using var api = await new RegistryHarness(options: new ResourceRegistryOptions { StoreSpace = space }).WithNamespaceAsync();
        api.User = new UserInfo("tenant", UserInfo.AllAuthenticated);
        (await api.PostAsync(ConfigMaps, """{"metadata":{"name":"held","finalizers":["example.org/a","example.org/b"]}}""")).Demand(201);
        (await api.PostAsync(ConfigMaps, Large("large", 'x', 60_000))).Demand(201);

        Assert.Contains("reserved for deletes and leases", (await api.PostAsync(ConfigMaps, Large("more", 'x', 1))).Demand(403).Message, StringComparison.Ordinal);
        (await api.PutAsync(ConfigMaps + "/large", Large("large", 'y', 60_000))).Demand(403);
        (await api.PostAsync(Leases, $$$$"""{"metadata":{"name":"loophole","annotations":{"x":"{{{{new string('x', 10_000)}}}}"}}}""")).Demand(403);

        (await api.PostAsync(Leases, """{"metadata":{"name":"operator"}}""")).Demand(201);
        (await api.MergeAsync(Leases + "/operator", """{"spec":{"holderIdentity":"me"}}""")).Demand(200);
        (await api.PutAsync(ConfigMaps + "/large", Large("large", 'x', 10))).Demand(200);
        (await api.DeleteAsync(ConfigMaps + "/held")).Demand(200);
        (await api.MergeAsync(ConfigMaps + "/held", """{"metadata":{"finalizers":["example.org/b"],"annotations":{"cleaned-up-by":"an operator that notes what it has done"}}}""")).Demand(200);

        // What a fail-over writes.
        (await api.PostAsync("/api/v1/nodes", """{"metadata":{"name":"n"}}""")).Demand(201);
        (await api.MergeAsync("/api/v1/nodes/n", """{"spec":{"unschedulable":true}}""")).Demand(200);
        api.User = new UserInfo("system:kube-controller-manager", UserInfo.AllAuthenticated);
        (await api.PostAsync("/api/v1/namespaces/default/endpoints", """{"metadata":{"name":"web"}}""")).Demand(201);
    }

    [Theory]
    [InlineData(100, 0, 2)]
    [InlineData(500, 0, 20)]
    [InlineData(100, 400, 20)]
    public async Task The_size_is_read_every_second_only_while_the_store_may_be_half_full(long used, long changedPerSecond, int expectedReads)
    {
        var (time, reads, changed) = (new FakeTimeProvider(), -1, 0L);
        var space = new StoreSpace(1000, _ =>
        {
            reads++;
            return Task.FromResult(used);
        });
        using var stop = new CancellationTokenSource();
        var running = new StoreReserve(space, () => changed, time).RunAsync(stop.Token);

        for (var second = 0; second < 20; second++)
        {
            changed += changedPerSecond;
            time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal(expectedReads, reads);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }

    [Fact]
    public async Task Writes_count_before_etcd_has_committed_their_batch()
    {
        var (time, reported, reads) = (new FakeTimeProvider(), 30_000L, 0);
        var space = new StoreSpace(50_000, _ =>
        {
            Interlocked.Increment(ref reads);
            return Task.FromResult(reported);
        });
        await using var api = await new RegistryHarness(time: time, options: new ResourceRegistryOptions { StoreSpace = space }).WithNamespaceAsync();
        api.User = new UserInfo("tenant", UserInfo.AllAuthenticated);
        await AwaitReadsAsync();
        (await api.PostAsync(ConfigMaps, Large("large", 'x', 25_000))).Demand(201);
        await api.Registry.WaitUntilCurrentAsync("", "configmaps", CancellationToken.None);

        await AwaitReadsAsync();
        (await api.PostAsync(ConfigMaps, Large("more", 'x', 1))).Demand(403);

        reported = 31_000;
        await AwaitReadsAsync();
        (await api.PostAsync(ConfigMaps, Large("more", 'x', 1))).Demand(201);

        // One read may be under way, and the last may not have been taken in yet.
        Task AwaitReadsAsync()
        {
            var wanted = Volatile.Read(ref reads) + 3;
            return TestKit.Eventually.HoldsAsync(
                () =>
                {
                    time.Advance(TimeSpan.FromSeconds(1));
                    return Volatile.Read(ref reads) >= wanted;
                },
                "the size is read");
        }
    }

    [Fact]
    public async Task Changes_of_other_servers_count_as_a_sign_of_quorum()
    {
        var time = new FakeTimeProvider();
        await using var api = await new RegistryHarness(time: time).WithNamespaceAsync();
        await api.Registry.WaitUntilCurrentAsync("", "namespaces", CancellationToken.None);
        time.Advance(TimeSpan.FromSeconds(3));
        Assert.Equal(TimeSpan.FromSeconds(3), api.Registry.SinceLastChange);

        await api.Store.CommitAsync(Transaction.Create(new ResourceRegistryOptions().StoreRoot + "other", new byte[1]));
        await api.Registry.WaitUntilCurrentAsync("", "namespaces", CancellationToken.None);

        Assert.Equal(TimeSpan.Zero, api.Registry.SinceLastChange);
    }

    private static string Large(string name, char filler, int bytes) => $$$"""{"metadata":{"name":"{{{name}}}"},"data":{"x":"{{{new string(filler, bytes)}}}"}}""";
}
