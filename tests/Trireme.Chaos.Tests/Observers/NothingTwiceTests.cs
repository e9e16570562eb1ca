using Trireme.Api.Models.Core.V1;
using Trireme.Chaos.Evidence;
using Trireme.Chaos.Observers;
using Trireme.TestKit.Client;

namespace Trireme.Chaos.Tests.Observers;

public class NothingTwiceTests
{
    [Fact]
    public async Task Rivals_for_addresses_ports_and_names_get_none_twice()
    {
        await using var rehearsal = new Rehearsal();
        var observer = await rehearsal.StartAsync(new AddressObserver(rehearsal.Stage, [("a", rehearsal.Api), ("b", rehearsal.Api)]) { Period = TimeSpan.FromMilliseconds(10) });

        var invariant = await Rehearsal.UntilAsync(observer, i => i.Checked > 30, "some rounds have passed");

        Assert.Equal(Verdict.Held, invariant.Verdict);
    }

    [Fact]
    public async Task Two_servers_that_share_no_store_give_a_name_twice()
    {
        await using var other = new TestApi(null, Rehearsal.Namespace);
        await using var rehearsal = new Rehearsal();
        var observer = await rehearsal.StartAsync(new AddressObserver(rehearsal.Stage, [("a", rehearsal.Api), ("b", other.Confirmed())]) { Period = TimeSpan.FromMilliseconds(10) });

        var invariant = await Rehearsal.UntilAsync(observer, i => i.Violations.Any(v => v.Summary.StartsWith("two clients both succeeded", StringComparison.Ordinal)), "it is found");

        Assert.Equal(("a", "b"), (invariant.Violations[0].First.Who, invariant.Violations[0].Second.Who));
    }

    [Fact]
    public async Task What_the_store_holds_twice_is_found_also_if_it_is_over_at_once()
    {
        await using var rehearsal = new Rehearsal();
        var observer = await rehearsal.StartAsync(new AddressObserver(rehearsal.Stage, []));
        foreach (var name in new[] { "one", "two" })
        {
            rehearsal.Api.Seed(new Service
            {
                Metadata = new() { Namespace = "default", Name = name },
                Spec = new() { Type = "LoadBalancer", ClusterIP = "10.96.0.9", ClusterIPs = ["10.96.0.9"], Ports = [new() { Port = 80, NodePort = 30009 }] },
                Status = new() { LoadBalancer = new() { Ingress = [new() { Ip = "192.0.2.9" }] } },
            });
            rehearsal.Api.Seed(new Node { Metadata = new() { Name = name }, Spec = new() { PodCIDR = "10.201.9.0/24", PodCIDRs = ["10.201.9.0/24"] } });
            rehearsal.Api.Seed(Pod(name));
        }

        rehearsal.Api.Remove<Service>("default", "two");

        var invariant = await Rehearsal.UntilAsync(observer, i => i.Violations.Count == 5, "all are found");
        Assert.Equal(
            ["cluster IP 10.96.0.9", "load balancer IP 192.0.2.9, port 80/TCP", "node port 30009", "pod CIDR 10.201.9.0/24", "pod IP 10.201.9.9"],
            invariant.Violations.Select(v => v.Summary.Split(" both had ")[1]).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void What_has_changed_hands_between_two_lists_was_not_held_twice()
    {
        var holdings = new Holdings();
        holdings.Replace(0, [new("one", "1", ["x"])]);
        holdings.Replace(1, [new("two", "9", ["x"]), new("one", "8", ["y"])]);

        Assert.Empty(holdings.Judge([], 2));
    }

    [Fact]
    public void Pods_that_end_or_are_on_the_machines_network_hold_no_address()
    {
        var (ended, leaving, host) = (Pod("a"), Pod("b"), Pod("c"));
        (ended.Status!.Phase, leaving.Metadata.DeletionTimestamp, host.Spec!.HostNetwork) = ("Succeeded", DateTimeOffset.UnixEpoch, true);

        Assert.All([ended, leaving, host], pod => Assert.Empty(Holder.Of(pod).Things));
    }

    [Theory]
    [InlineData(Harm.Containers, "node", 25, 0)]
    [InlineData(Harm.Containers, "node", 99, 1)]
    [InlineData(Harm.Containers, "other", 25, 1)]
    [InlineData(Harm.Reach, "node", 25, 1)]
    public void Pods_of_a_machine_that_starts_anew_may_show_one_address_for_a_while(Harm harm, string machine, double until, int expected)
    {
        var holdings = new Holdings();
        holdings.Put(0, Holder.Of(Pod("a")));
        holdings.Put(21, Holder.Of(Pod("b")));
        holdings.Put(until, Holder.Of(Pod("a")) with { Things = [] });

        Assert.Equal(expected, holdings.Judge([Rehearsal.Episode(harm, machine, 10, 20)], 100).Count);
    }

    private static Pod Pod(string name) => new()
    {
        Metadata = new() { Namespace = "default", Name = name },
        Spec = new() { NodeName = "node", Containers = [new() { Name = "c", Image = "i" }] },
        Status = new() { Phase = "Running", PodIP = "10.201.9.9", PodIPs = [new() { Ip = "10.201.9.9" }] },
    };
}
