using Trireme.Scheduler.Cache;
using Trireme.Scheduler.Framework;
using static Trireme.Scheduler.Tests.Objects;

namespace Trireme.Scheduler.Tests.Cache;

public sealed class SchedulerCacheTests
{
    private readonly Snapshot _snapshot = new();

    [Fact]
    public void An_assumed_pod_takes_its_room_until_it_is_forgotten()
    {
        var cache = Cache();
        var pod = new PodInfo(Pod("p", cpu: "1"));
        Assert.True(cache.AssumePod(pod, "a"));
        Assert.False(cache.AssumePod(pod, "a"));
        Assert.Equal(1000, Requested(cache, "a"));

        cache.ForgetPod(pod);
        Assert.Equal(0, Requested(cache, "a"));
    }

    [Fact]
    public void A_confirmed_pod_is_not_forgotten_any_more()
    {
        var cache = Cache();
        var pod = new PodInfo(Pod("p", cpu: "1"));
        cache.AssumePod(pod, "a");
        cache.AddOrUpdatePod(new PodInfo(Pod("p", cpu: "1", node: "a")));
        cache.ForgetPod(pod);

        Assert.Equal(1000, Requested(cache, "a"));
    }

    [Fact]
    public void A_pod_that_was_bound_elsewhere_moves()
    {
        var cache = Cache();
        cache.AssumePod(new PodInfo(Pod("p", cpu: "1")), "a");
        cache.AddOrUpdatePod(new PodInfo(Pod("p", cpu: "1", node: "b")));

        Assert.Equal((0, 1000), (Requested(cache, "a"), Requested(cache, "b")));
    }

    [Fact]
    public void A_pod_deleted_before_it_was_seen_bound_leaves_no_trace()
    {
        var cache = Cache();
        cache.AssumePod(new PodInfo(Pod("p", cpu: "1")), "a");
        Assert.True(cache.RemovePod("uid-p"));
        Assert.False(cache.RemovePod("uid-p"));
        Assert.Equal(0, Requested(cache, "a"));
    }

    [Fact]
    public void A_snapshot_stays_as_it_is_until_it_is_updated()
    {
        var cache = Cache();
        cache.UpdateSnapshot(_snapshot);
        cache.AssumePod(new PodInfo(Pod("p", cpu: "1")), "a");

        Assert.Equal((0, 0), (_snapshot.Find("a")!.Requested.MilliCpu, _snapshot.Find("a")!.Pods.Length));
        Assert.Equal(1000, Requested(cache, "a"));
    }

    [Fact]
    public void Nodes_are_listed_zone_by_zone_in_turn()
    {
        var cache = new SchedulerCache();
        foreach (var (name, zone) in new[] { ("a1", "a"), ("a2", "a"), ("a3", "a"), ("b1", "b"), ("c1", "c"), ("c2", "c") })
        {
            cache.AddOrUpdateNode(Node(name, zone: zone));
        }

        cache.UpdateSnapshot(_snapshot);
        Assert.Equal(["a1", "b1", "c1", "a2", "c2", "a3"], _snapshot.Nodes.ToArray().Select(n => n.Name));

        cache.AddOrUpdateNode(Node("a1", zone: "b"));
        cache.RemoveNode("c1");
        cache.UpdateSnapshot(_snapshot);
        Assert.Equal(["a2", "b1", "c2", "a3", "a1"], _snapshot.Nodes.ToArray().Select(n => n.Name));
    }

    [Fact]
    public void A_node_that_comes_back_finds_its_pods()
    {
        var cache = Cache();
        cache.AddOrUpdatePod(new PodInfo(Pod("p", cpu: "1", node: "a")));
        cache.RemoveNode("a");
        cache.UpdateSnapshot(_snapshot);
        Assert.Null(_snapshot.Find("a"));

        cache.AddOrUpdateNode(Node("a"));
        Assert.Equal(1000, Requested(cache, "a"));
    }

    [Fact]
    public void Pods_may_be_seen_before_their_node()
    {
        var cache = new SchedulerCache();
        cache.AddOrUpdatePod(new PodInfo(Pod("p", cpu: "1", node: "late")));
        cache.AddOrUpdateNode(Node("late"));

        Assert.Equal(1000, Requested(cache, "late"));
    }

    private SchedulerCache Cache()
    {
        var cache = new SchedulerCache();
        cache.AddOrUpdateNode(Node("a"));
        cache.AddOrUpdateNode(Node("b"));
        return cache;
    }

    private long Requested(SchedulerCache cache, string node)
    {
        cache.UpdateSnapshot(_snapshot);
        return _snapshot.Find(node)!.Requested.MilliCpu;
    }
}
