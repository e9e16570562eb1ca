using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Primitives;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Schema;
using Trireme.ApiServer.Cacher;
using Trireme.ApiServer.Requests;
using Trireme.Storage;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Cacher;

public sealed class WatchTests
{
    [Fact]
    public async Task A_watch_from_a_version_gets_everything_after_it_in_order()
    {
        await using var cache = new CacheHarness();
        var first = await cache.PutAsync("a");
        var second = await cache.PutAsync("b");
        await cache.ListAsync();
        await using var watch = cache.Watch($"resourceVersion={first}");
        var third = await cache.PutAsync("a");
        var fourth = await cache.DeleteAsync("b");

        Assert.Equal($"ADDED b {second}", await watch.NextTextAsync());
        Assert.Equal($"MODIFIED a {third}", await watch.NextTextAsync());
        Assert.Equal($"DELETED b {fourth}", await watch.NextTextAsync());
    }

    [Theory]
    [InlineData("\"ownerReferences\":[{\"uid\":\"1\"}]")]
    [InlineData("\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"")]
    public async Task A_watch_of_ownership_misses_only_changes_that_cannot_concern_it(string field)
    {
        await using var cache = new CacheHarness();
        var added = await cache.PutAsync("a");
        await using var watch = cache.Watch("triremeOwnershipOnly");
        Assert.Equal($"ADDED a {added}", await watch.NextTextAsync());

        await cache.PutAsync("a");
        var pod = System.Text.Encoding.UTF8.GetBytes($$$"""{"metadata":{"name":"a","namespace":"default",{{{field}}}}}""");
        var gained = (await cache.Store.CommitAsync(new Transaction([], [Operation.Put(CacheHarness.Key("a", "default"), pod)]))).Revision;
        var lost = await cache.PutAsync("a");
        await cache.PutAsync("a");
        var deleted = await cache.DeleteAsync("a");

        Assert.Equal($"MODIFIED a {gained}", await watch.NextTextAsync());
        Assert.Equal($"MODIFIED a {lost}", await watch.NextTextAsync());
        Assert.Equal($"DELETED a {deleted}", await watch.NextTextAsync());
    }

    [Fact]
    public async Task A_watch_without_a_version_begins_with_what_there_is()
    {
        await using var cache = new CacheHarness();
        var a = await cache.PutAsync("a");
        var b = await cache.PutAsync("b");
        await using var watch = cache.Watch("");

        Assert.Equal($"ADDED a {a}", await watch.NextTextAsync());
        Assert.Equal($"ADDED b {b}", await watch.NextTextAsync());
        var c = await cache.PutAsync("c");
        Assert.Equal($"ADDED c {c}", await watch.NextTextAsync());
    }

    [Fact]
    public async Task Initial_events_end_with_an_annotated_bookmark()
    {
        await using var cache = new CacheHarness();
        var a = await cache.PutAsync("a");
        await using var watch = cache.Watch("sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true");

        Assert.Equal($"ADDED a {a}", await watch.NextTextAsync());
        var bookmark = await watch.NextAsync();
        Assert.Equal("BOOKMARK", bookmark!.Value.Type);
        Assert.Equal("true", bookmark.Value.Object.GetProperty("metadata").GetProperty("annotations").GetProperty("k8s.io/initial-events-end").GetString());
        Assert.Equal("Pod", bookmark.Value.Object.GetProperty("kind").GetString());
        Assert.True(long.Parse(bookmark.Value.Object.Version()) >= a.Value);
    }

    [Fact]
    public async Task An_object_that_begins_or_ceases_to_match_is_added_or_deleted()
    {
        await using var cache = new CacheHarness();
        var start = await cache.PutAsync("a");
        await cache.ListAsync();
        await using var labels = cache.Watch($"resourceVersion={start}&labelSelector=app%3Dweb");
        await using var fields = cache.Watch($"resourceVersion={start}&fieldSelector=spec.nodeName%3Dn1");
        var matches = await cache.PutAsync("a", labels: "\"app\":\"web\"", node: "n1");
        var changes = await cache.PutAsync("a", labels: "\"app\":\"web\",\"x\":\"y\"", node: "n1");
        var ceases = await cache.PutAsync("a", labels: "\"app\":\"db\"", node: "n2");
        await cache.PutAsync("a", labels: "\"app\":\"other\"");
        await cache.PutAsync("b", labels: "\"app\":\"web\"", node: "n1");

        foreach (var watch in (WatchClient[])[labels, fields])
        {
            Assert.Equal($"ADDED a {matches}", await watch.NextTextAsync());
            Assert.Equal($"MODIFIED a {changes}", await watch.NextTextAsync());
            var gone = await watch.NextAsync();
            Assert.Equal(("DELETED", ceases.ToString()), (gone!.Value.Type, gone.Value.Object.Version()));
            Assert.Equal("n1", gone.Value.Object.GetProperty("spec").GetProperty("nodeName").GetString());
            Assert.Equal("b", (await watch.NextAsync())!.Value.Object.Name());
        }
    }

    [Fact]
    public async Task Watchers_of_a_node_a_name_and_a_namespace_each_get_their_own_changes_once()
    {
        await using var cache = new CacheHarness();
        var from = $"resourceVersion={await cache.PutAsync("first")}";
        await cache.ListAsync();
        await using var a = cache.Watch($"{from}&fieldSelector=spec.nodeName%3Da");
        await using var b = cache.Watch($"{from}&fieldSelector=spec.nodeName%3Db");
        await using var notA = cache.Watch($"{from}&fieldSelector=spec.nodeName!%3Da");
        await using var named = cache.Watch($"{from}&fieldSelector=metadata.name%3Dp");
        await using var near = cache.Watch(from, "other");
        Assert.Equal(5, cache.Pods.WatcherCount);

        var (made, stayed, moved) = (await cache.PutAsync("p", node: "a"), await cache.PutAsync("p", node: "a"), await cache.PutAsync("p", node: "b"));
        var (gone, last) = (await cache.DeleteAsync("p"), await cache.PutAsync("q", "other", node: "a"));

        await SeesAsync(a, $"ADDED p {made}", $"MODIFIED p {stayed}", $"DELETED p {moved}", $"ADDED q {last}");
        await SeesAsync(b, $"ADDED p {moved}", $"DELETED p {gone}");
        await SeesAsync(notA, $"ADDED p {moved}", $"DELETED p {gone}");
        await SeesAsync(named, $"ADDED p {made}", $"MODIFIED p {stayed}", $"MODIFIED p {moved}", $"DELETED p {gone}");
        await SeesAsync(near, $"ADDED q {last}");

        static async Task SeesAsync(WatchClient watch, params string[] events)
        {
            foreach (var expected in events)
            {
                Assert.Equal(expected, await watch.NextTextAsync());
            }
        }
    }

    [Fact]
    public async Task An_observer_that_fails_ends_nobodys_watch()
    {
        await using var cache = new CacheHarness();
        var first = await cache.PutAsync("a");
        await cache.ListAsync();
        cache.Pods.Subscribe(new BrokenObserver());
        await using var watch = cache.Watch($"resourceVersion={first}");
        var second = await cache.PutAsync("b");
        var third = await cache.DeleteAsync("a");

        Assert.Equal($"ADDED b {second}", await watch.NextTextAsync());
        Assert.Equal($"DELETED a {third}", await watch.NextTextAsync());
    }

    [Fact]
    public async Task An_observer_finds_each_change_in_the_cache()
    {
        await using var cache = new CacheHarness();
        await cache.ListAsync();
        var observer = new ReadingObserver(cache.Pods);
        cache.Pods.Subscribe(observer);

        await cache.PutAsync("a");
        await cache.ListAsync();
        await cache.DeleteAsync("a");
        await cache.ListAsync();

        Assert.Equal([1, 0], observer.Counts);
    }

    [Fact]
    public async Task No_bookmark_is_sent_while_the_store_does_not_confirm_it()
    {
        await using var inner = new InMemoryStore();
        var store = new UnreliableStore(inner);
        var time = new FakeTimeProvider();
        var reflector = new StoreReflector(store, "/registry/", time, NullLogger<StoreReflector>.Instance);
        var resource = new CachedResource(BuiltInResources.Get("v1", "Pod"), "/registry/");
        var pods = reflector.Add(resource);
        using var stop = new CancellationTokenSource();
        var running = reflector.RunAsync(stop.Token);
        await pods.Filled;
        var everything = ObjectFilter.Create(resource, new RequestInfo { IsResourceRequest = true, Path = "", Verb = "watch" });
        using var watcher = pods.WatchFromNow(everything, bookmarks: true).Watcher;

        store.IsDown = true;
        time.Advance(TimeSpan.FromMinutes(2));
        await reflector.TendAsync(CancellationToken.None);
        Assert.False(watcher.TryRead(out _));
        store.IsDown = false;
        await reflector.TendAsync(CancellationToken.None);
        Assert.True(watcher.TryRead(out var bookmark));
        Assert.Equal(WatchEventType.Bookmark, bookmark.Type);
        await stop.CancelAsync();
        await running;
    }

    [Theory]
    [InlineData("", null)]
    [InlineData("0", null)]
    [InlineData("5", 5L)]
    [InlineData("9223372036854775807", 86400L)]
    public void A_watch_lasts_as_long_as_was_asked_within_reason(string given, long? seconds) => Assert.Equal(
        seconds,
        (long?)ReadOptions.Parse(new QueryCollection(new Dictionary<string, StringValues> { ["timeoutSeconds"] = given }), watch: true).Timeout?.TotalSeconds);

    [Fact]
    public async Task In_an_outage_only_the_first_reads_wait_long()
    {
        await using var inner = new InMemoryStore();
        var store = new UnreliableStore(inner);
        var time = new FakeTimeProvider();
        var reflector = new StoreReflector(store, "/registry/", time, NullLogger<StoreReflector>.Instance);
        var pods = reflector.Add(new CachedResource(BuiltInResources.Get("v1", "Pod"), "/registry/"));
        using var stop = new CancellationTokenSource();
        var running = reflector.RunAsync(stop.Token);
        await pods.Filled;
        var reads = new ConsistentReads(store, reflector, time);
        store.IsDown = true;
        Assert.False(await reads.ConfirmAsync(CancellationToken.None));

        store.IsDown = false;
        var answers = new TaskCompletionSource();
        store.AnswersGoOn = answers.Task;
        var read = reads.ConfirmAsync(CancellationToken.None).AsTask();
        time.Advance(ConsistentReads.OutagePatience);
        Assert.False(await read);

        answers.SetResult();
        Assert.True(await reads.ConfirmAsync(CancellationToken.None));
        await stop.CancelAsync();
        await running;
    }

    [Fact]
    public async Task A_watch_of_a_namespace_sees_no_other()
    {
        await using var cache = new CacheHarness();
        await using var watch = cache.Watch("resourceVersion=1", ns: "blue");
        await cache.PutAsync("a", ns: "red");
        var b = await cache.PutAsync("b", ns: "blue");

        Assert.Equal($"ADDED b {b}", await watch.NextTextAsync());
    }

    [Fact]
    public async Task A_version_older_than_history_is_answered_with_an_expired_error_event()
    {
        var store = new Trireme.Storage.InMemory.InMemoryStore();
        await store.CommitAsync(Transaction.Create(CacheHarness.Key("a"), CacheHarness.Pod("a")), TestContext.Current.CancellationToken);
        var newest = await store.CommitAsync(Transaction.Create(CacheHarness.Key("b"), CacheHarness.Pod("b")), TestContext.Current.CancellationToken);
        await store.CompactAsync(newest.Revision, TestContext.Current.CancellationToken);
        await using var cache = new CacheHarness(store);
        await cache.ListAsync();
        await using var watch = cache.Watch($"resourceVersion={newest.Revision.Value - 1}");

        var error = await watch.NextAsync();
        Assert.Equal("ERROR", error!.Value.Type);
        Assert.Equal(("Expired", 410), (error.Value.Object.GetProperty("reason").GetString(), error.Value.Object.GetProperty("code").GetInt32()));
        Assert.Null(await watch.NextAsync());
    }

    [Fact]
    public async Task A_server_that_restarts_can_resume_the_watches_of_before()
    {
        var store = new Trireme.Storage.InMemory.InMemoryStore();
        Revision seen = default, missed = default;
        await store.CommitAsync(Transaction.Create(CacheHarness.Key("a"), CacheHarness.Pod("a")), TestContext.Current.CancellationToken);
        seen = (await store.CommitAsync(Transaction.Create(CacheHarness.Key("b"), CacheHarness.Pod("b")), TestContext.Current.CancellationToken)).Revision;
        missed = (await store.CommitAsync(Transaction.Create(CacheHarness.Key("c"), CacheHarness.Pod("c")), TestContext.Current.CancellationToken)).Revision;
        await using var restarted = new CacheHarness(store);
        await using var watch = restarted.Watch($"resourceVersion={seen}");

        Assert.Equal($"ADDED c {missed}", await watch.NextTextAsync());
    }

    [Fact]
    public async Task A_server_that_starts_shows_nobody_the_past_from_which_its_watches_can_be_resumed()
    {
        var begin = new TaskCompletionSource();
        var store = new StallingStore { WatchesBegin = begin.Task };
        await store.CommitAsync(Transaction.Create(CacheHarness.Key("old"), CacheHarness.Pod("old")), TestContext.Current.CancellationToken);
        await using var cache = new CacheHarness(store);

        var list = cache.ListAsync("resourceVersion=0");
        await cache.StoreReflector.WaitForAsync(new Revision(1), TestContext.Current.CancellationToken);
        Assert.False(cache.Pods.Filled.IsCompleted);
        begin.SetResult();

        Assert.Equal("old", (await list).Body.GetProperty("items")[0].GetProperty("metadata").GetProperty("name").GetString());
    }

    [Fact]
    public async Task A_slow_client_of_large_objects_is_ended_sooner()
    {
        await using var cache = new CacheHarness();
        await cache.ListAsync();
        await using var watch = cache.Watch("resourceVersion=1");
        await cache.PutAsync("small");
        await watch.NextAsync();
        for (var i = 0; i < 80; i++)
        {
            await cache.PutAsync("large", padding: 1 << 20);
        }

        await cache.ListAsync();
        Assert.Equal(0, cache.Pods.WatcherCount);
    }

    [Fact]
    public async Task Who_does_not_read_the_end_of_a_watch_is_given_up_after_a_minute()
    {
        await using var cache = new CacheHarness();
        var time = new FakeTimeProvider();
        var filter = ObjectFilter.Create(cache.Pods.Resource, new RequestInfo { IsResourceRequest = true, Path = "", Verb = "watch" });
        var abandoned = new List<string>();
        using var stuck = new CacheWatcher(cache.Pods, filter, default, false, time) { Abandoned = () => abandoned.Add("stuck") };
        var finished = new CacheWatcher(cache.Pods, filter, default, false, time) { Abandoned = () => abandoned.Add("finished") };
        stuck.Stop();
        finished.Stop();
        finished.Dispose();

        time.Advance(TimeSpan.FromSeconds(59));
        Assert.Empty(abandoned);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(["stuck"], abandoned);
    }

    [Fact]
    public async Task A_slow_client_is_ended_and_loses_no_event_before_that()
    {
        await using var cache = new CacheHarness();
        await cache.ListAsync();
        await using var watch = cache.Watch("resourceVersion=1");
        var count = WatchCache.WatcherQueueMax + 5000;
        for (var i = 0; i < count; i += 100)
        {
            await cache.Store.CommitAsync(new Transaction(
                [],
                [.. Enumerable.Range(i, 100).Select(n => Operation.Put(CacheHarness.Key($"p{n:D6}"), CacheHarness.Pod($"p{n:D6}", padding: 100)))]), TestContext.Current.CancellationToken);
        }

        await cache.ListAsync();
        var next = 0;
        while (await watch.NextAsync() is { } received)
        {
            Assert.Equal($"p{next:D6}", received.Object.Name());
            next++;
        }

        Assert.InRange(next, WatchCache.WatcherQueueMax, count - 1);
        await watch.Answer;
        Assert.Equal(0, cache.Pods.WatcherCount);
    }

    [Fact]
    public async Task A_client_that_does_not_read_holds_up_nobody()
    {
        await using var cache = new CacheHarness();
        await cache.ListAsync();
        var clients = Enumerable.Range(0, 2 * Environment.ProcessorCount).Select(_ => cache.Watch("resourceVersion=1")).ToList();
        await using var stalled = cache.Watch("resourceVersion=1");
        clients.AddRange(Enumerable.Range(0, 2 * Environment.ProcessorCount).Select(_ => cache.Watch("resourceVersion=1")));
        for (var i = 0; i < 50; i++)
        {
            var revision = await cache.PutAsync("a", padding: 10_000);
            foreach (var client in clients)
            {
                Assert.Equal($"{(i == 0 ? "ADDED" : "MODIFIED")} a {revision}", await client.NextTextAsync());
            }
        }

        foreach (var client in clients)
        {
            await client.DisposeAsync();
        }
    }

    [Fact]
    public async Task Many_clients_get_every_event_of_a_busy_resource_once_and_in_order()
    {
        await using var cache = new CacheHarness();
        await cache.ListAsync();
        var clients = Enumerable.Range(0, 300).Select(_ => cache.Watch("resourceVersion=1")).ToList();
        var writing = Task.Run(async () =>
        {
            for (var i = 0; i < 200; i++)
            {
                await cache.PutAsync($"p{i}");
            }
        });

        await Task.WhenAll(clients.Select(async client =>
        {
            for (var i = 0; i < 200; i++)
            {
                Assert.Equal($"p{i}", (await client.NextAsync())!.Value.Object.Name());
            }

            await client.DisposeAsync();
        }));
        await writing;
        Assert.Equal(0, cache.Pods.WatcherCount);
    }

    [Fact]
    public void Changes_that_are_too_old_to_resume_from_are_forgotten_although_nothing_happens()
    {
        var time = new FakeTimeProvider();
        var ring = new EventRing(time);
        var entry = new ObjectIndexer([]).Read(CacheHarness.Key("a"), "default", "a", CacheHarness.Pod("a"), new Revision(1));
        for (var i = 1; i <= EventRing.CountMin + 10; i++)
        {
            ring.Add(new WatchCacheEvent(entry, null, new Revision(i)));
        }

        time.Advance(EventRing.AgeMin / 2);
        ring.Expire();
        Assert.Equal(Revision.None, ring.Horizon);
        time.Advance(EventRing.AgeMin);
        ring.Expire();
        Assert.Equal(new Revision(10), ring.Horizon);
    }

    [Fact]
    public void A_few_old_changes_are_forgotten_if_they_hold_much_memory()
    {
        var time = new FakeTimeProvider();
        var ring = new EventRing(time);
        var json = System.Text.Encoding.UTF8.GetBytes($$"""{"metadata":{"name":"a"},"data":{"bulk":"{{new string('x', 400_000)}}"} }""");
        var large = new ObjectIndexer([]).Read(CacheHarness.Key("a"), "default", "a", json, new Revision(1));
        for (var i = 1; i <= 50; i++)
        {
            ring.Add(new WatchCacheEvent(null, large, new Revision(i)));
        }

        Assert.Equal(Revision.None, ring.Horizon);
        time.Advance(EventRing.AgeMin * 2);
        ring.Expire();
        Assert.Equal(new Revision(48), ring.Horizon);
    }

    [Fact]
    public async Task A_watch_ends_when_its_time_is_up()
    {
        await using var cache = new CacheHarness();
        await using var watch = cache.Watch("resourceVersion=1&timeoutSeconds=1");
        Assert.Equal("END", await watch.NextTextAsync());
        await watch.Answer;
    }

    [Theory]
    [InlineData("resourceVersionMatch=NotOlderThan")]
    [InlineData("sendInitialEvents=true")]
    [InlineData("fieldSelector=spec.nonsense%3Da")]
    [InlineData("labelSelector=a%3D%3D%3Db")]
    public async Task Wrong_options_are_refused(string query)
    {
        await using var cache = new CacheHarness();
        await using var watch = cache.Watch(query);
        await Assert.ThrowsAsync<Trireme.ApiServer.Requests.ApiStatusException>(() => watch.Answer);
    }

    [Fact]
    public async Task After_compaction_the_cache_lists_again_and_watches_end()
    {
        var store = new StallingStore();
        await using var cache = new CacheHarness(store);
        await cache.PutAsync("a");
        await cache.ListAsync();
        await using var watch = cache.Watch("resourceVersion=1");
        Assert.Equal("a", (await watch.NextAsync())!.Value.Object.Name());

        await cache.PutAsync("b");
        store.FailWatch(new StoreCompactedException(new Revision(2)));
        var (_, list) = await cache.ListAsync();
        Assert.Equal(["a", "b"], list.Names());
        while (await watch.NextAsync() is not null)
        {
            // What was delivered before the new list is the client's; then its watch ends.
        }
    }

    [Fact]
    public async Task Without_the_store_reads_are_answered_and_marked_as_stale()
    {
        var store = new StallingStore();
        await using var cache = new CacheHarness(store);
        await cache.PutAsync("a");
        await cache.ListAsync();
        store.Unavailable = true;

        var (http, list) = await cache.ListAsync();
        Assert.Equal(["a"], list.Names());
        Assert.StartsWith("299 - \"served from cache", http.Response.Headers["Warning"].ToString(), StringComparison.Ordinal);
        var (any, _) = await cache.ListAsync("resourceVersion=0");
        Assert.False(any.Response.Headers.ContainsKey("Warning"));
    }

    [Theory]
    [InlineData("system:serviceaccount:ns:operator", UserInfo.AllServiceAccounts, false)]
    [InlineData("system:kube-controller-manager", UserInfo.AllAuthenticated, false)]
    [InlineData("system:node:a", UserInfo.NodesGroup, true)]
    [InlineData("kubernetes-admin", UserInfo.SystemMasters, true)]
    public async Task Without_the_store_programs_are_not_told_that_an_old_state_is_the_newest(string user, string group, bool isAnswered)
    {
        var store = new StallingStore();
        await using var cache = new CacheHarness(store) { User = new UserInfo(user, group) };
        await cache.PutAsync("a");
        await cache.ListAsync();
        store.Unavailable = true;

        if (isAnswered)
        {
            Assert.Equal(["a"], (await cache.ListAsync()).Body.Names());
        }
        else
        {
            Assert.Equal(503, (await Assert.ThrowsAsync<ApiStatusException>(() => cache.ListAsync())).Status.Code);
            Assert.Equal(503, (await Assert.ThrowsAsync<ApiStatusException>(() => cache.GetAsync("a"))).Status.Code);
        }

        Assert.Equal(["a"], (await cache.ListAsync("resourceVersion=0")).Body.Names());
    }

    private sealed class ReadingObserver(WatchCache cache) : ICacheObserver
    {
        public List<int> Counts { get; } = [];

        public void OnSet(CacheEntry entry) => Counts.Add(cache.Read().Snapshot.Count);

        public void OnDeleted(CacheEntry entry) => OnSet(entry);

        public void OnSynced()
        {
        }
    }

    private sealed class BrokenObserver : ICacheObserver
    {
        public void OnSet(CacheEntry entry) => throw new FormatException("cannot read this");

        public void OnDeleted(CacheEntry entry) => throw new FormatException("cannot read this");

        public void OnSynced()
        {
        }
    }
}
