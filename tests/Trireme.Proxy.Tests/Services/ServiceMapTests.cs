using System.Net;
using CsCheck;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Proxy.Nftables;
using Trireme.Proxy.Services;
using EndpointPort = Trireme.Api.Models.Discovery.V1.EndpointPort;

namespace Trireme.Proxy.Tests.Services;

public class ServiceMapTests
{
    [Fact]
    public void Ready_endpoints_stand_behind_a_service()
    {
        var rule = Assert.Single(Build([Web()], [Slice(Pod("10.201.1.5"), Pod("10.201.2.5"), Pod("10.201.3.5", ready: false))]));

        Assert.Equal(IPAddress.Parse("10.96.0.7"), rule.ClusterAddress);
        Assert.Equal(["10.201.1.5:8080", "10.201.2.5:8080"], rule.Backends.Select(b => b.ToString()));
    }

    [Fact]
    public void Endpoints_that_terminate_but_still_serve_are_the_last_resort()
    {
        var draining = Pod("10.201.1.5", ready: false, serving: true, terminating: true);

        Assert.Equal("10.201.1.5:8080", Assert.Single(Assert.Single(Build([Web()], [Slice(draining)])).Backends).ToString());
        Assert.Equal("10.201.2.5:8080", Assert.Single(Assert.Single(Build([Web()], [Slice(draining, Pod("10.201.2.5"))])).Backends).ToString());
    }

    [Fact]
    public void External_traffic_policy_local_keeps_node_port_traffic_on_the_node()
    {
        var service = Web();
        service.Spec!.Type = "NodePort";
        service.Spec.ExternalTrafficPolicy = "Local";
        service.Spec.Ports![0].NodePort = 30080;

        var rule = Assert.Single(Build([service], [Slice(Pod("10.201.1.5", node: "n1"), Pod("10.201.2.5", node: "n2"))]));

        Assert.Equal(2, rule.Backends.Count);
        Assert.Equal("10.201.1.5:8080", Assert.Single(rule.ExternalBackends).ToString());
        Assert.True(rule.PreserveSource);
    }

    [Fact]
    public void With_both_policies_local_pods_still_reach_other_nodes_through_the_node_port()
    {
        var service = Web();
        service.Spec!.Type = "NodePort";
        service.Spec.ExternalTrafficPolicy = service.Spec.InternalTrafficPolicy = "Local";
        service.Spec.Ports![0].NodePort = 30080;

        var rule = Assert.Single(Build([service], [Slice(Pod("10.201.2.5", node: "n2"))]));
        var chains = Trireme.Proxy.Nftables.ServiceChains.Of(rule, IPNetwork.Parse("10.201.0.0/16"), null);

        var remote = Assert.Single(chains.Definitions, chain => chain.Value.Contains("10.201.2.5:8080", StringComparison.Ordinal));
        var entry = Assert.Single(chains.Definitions, chain => chain.Key != remote.Key).Value;
        Assert.StartsWith($"ip saddr 10.201.0.0/16 goto {remote.Key}\n", entry, StringComparison.Ordinal);
        Assert.EndsWith("drop\n", entry, StringComparison.Ordinal);
        Assert.DoesNotContain(chains.Elements, element => element.Map == "services");
    }

    [Theory]
    [InlineData("None", "ClusterIP")]
    [InlineData("", "ClusterIP")]
    [InlineData("fd00::1", "ClusterIP")]
    [InlineData("10.96.0.7", "ExternalName")]
    public void Services_without_an_address_of_their_own_have_no_rules(string clusterIP, string type)
    {
        var service = Web();
        service.Spec!.ClusterIP = clusterIP;
        service.Spec.Type = type;

        Assert.Empty(Build([service], [Slice(Pod("10.201.1.5"))]));
    }

    [Fact]
    public void Slices_of_another_service_or_port_do_not_count()
    {
        var other = Slice(Pod("10.201.9.9"));
        other.Metadata.Labels!["kubernetes.io/service-name"] = "other";
        var otherPort = Slice(Pod("10.201.9.8"));
        otherPort.Ports![0].Name = "metrics";

        Assert.Empty(Assert.Single(Build([Web()], [other, otherPort])).Backends);
    }

    [Fact]
    public void Source_ranges_guard_the_load_balancer_and_lie_apart()
    {
        var service = Web();
        service.Spec!.Type = "LoadBalancer";
        service.Spec.ExternalIPs = ["192.0.2.9"];
        service.Spec.LoadBalancerSourceRanges = [" 10.0.0.0/8", "10.1.2.0/24", "192.168.5.7/16", "fd00::/8"];
        service.Status = new ServiceStatus { LoadBalancer = new LoadBalancerStatus { Ingress = [new LoadBalancerIngress { Ip = "192.0.2.1" }] } };

        var rule = Assert.Single(Build([service], [Slice(Pod("10.201.1.5"))]));

        Assert.Equal(["192.0.2.9", "192.0.2.1"], rule.ExternalAddresses.Select(a => a.ToString()));
        Assert.Equal(["192.0.2.1"], rule.LoadBalancerAddresses.Select(a => a.ToString()));
        Assert.Equal(["10.0.0.0/8", "192.168.0.0/16"], rule.SourceRanges!.Select(r => r.ToString()));
    }

    [Fact]
    public void Source_ranges_keep_their_meaning_and_none_lies_within_another() =>
        Gen.Select(
            Gen.UInt, Gen.Int[0, 32], (address, length) => new IPNetwork(new IPAddress([.. BitConverter.GetBytes(length == 0 ? 0 : address & (uint.MaxValue << (32 - length))).Reverse()]), length))
            .List[1, 12].Sample(ranges =>
            {
                var service = Web();
                service.Spec!.LoadBalancerSourceRanges = [.. ranges.Select(r => r.ToString())];

                var kept = Assert.Single(Build([service], [])).SourceRanges!;

                Assert.All(ranges, r => Assert.Single(kept, k => k.Contains(r.BaseAddress) && k.PrefixLength <= r.PrefixLength));
                Assert.All(kept, k => Assert.Contains(k, ranges));
                Assert.All(kept, k => Assert.Single(kept, other => other.Contains(k.BaseAddress)));
            });

    [Fact]
    public void A_service_of_many_ports_and_endpoints_takes_no_more_of_a_node_than_its_share()
    {
        var service = Web();
        service.Spec!.ExternalIPs = [.. Addresses("192.0.2.", 25)];
        service.Spec.LoadBalancerSourceRanges = [.. Addresses("198.51.100.", 25).Select(a => a + "/32")];
        service.Spec.Ports = [.. Enumerable.Range(1, 1001).Select(i => new ServicePort { Name = "p" + i, Port = i, Protocol = "TCP" })];
        var slice = Slice([.. Addresses("10.201.1.", 25).Select(a => Pod(a))]);
        slice.Ports = [.. service.Spec.Ports.Select(p => new EndpointPort { Name = p.Name, Port = p.Port, Protocol = "TCP" })];

        var (rules, refusals) = ServiceMap.Build([service], [slice], "n1", Machines);

        Assert.Equal(ServiceMap.MaxPorts, rules.Count);
        Assert.All(rules, r => Assert.Equal((20, 20, 20), (r.Backends.Count, r.ExternalAddresses.Count, r.SourceRanges!.Count)));
        Assert.Equal(
            [
                "Only the first 1000 ports are served",
                "Only 20 external addresses are served: that is the limit for a Service with 1000 ports",
                "Only 20 source ranges are served: that is the limit for a Service with 1000 ports",
                "Only 20 endpoints are served: that is the limit for a Service with 1000 ports",
            ],
            refusals.Where(r => r.Reason is "TooManyPorts" or "ServiceTooLarge").Select(r => r.Message));

        service.Spec.SessionAffinity = "ClientIP";
        Assert.All(ServiceMap.Build([service], [slice], "n1", Machines).Rules, r => Assert.Equal(2, r.Backends.Count));

        static IEnumerable<string> Addresses(string prefix, int count) => Enumerable.Range(1, count).Select(i => prefix + i);
    }

    [Fact]
    public void Endpoints_within_the_share_are_no_reason_to_tell_anybody()
    {
        var slices = new[] { Slice(Pod("10.201.1.5")), Slice(Pod("10.201.1.5"), Pod("10.201.1.6")) };

        var (rules, refusals) = ServiceMap.Build([Web()], slices, "n1", Machines);

        Assert.Equal(["10.201.1.5:8080", "10.201.1.6:8080"], Assert.Single(rules).Backends.Select(b => b.ToString()));
        Assert.Empty(refusals);
    }

    [Fact]
    public void Services_of_another_proxy_and_headless_slices_are_skipped()
    {
        var (service, slice) = (Web(), Slice(Pod("10.201.1.5")));
        slice.Metadata.Labels!["service.kubernetes.io/headless"] = "";
        Assert.Empty(Assert.Single(Build([service], [slice])).Backends);

        service.Metadata.Labels = new() { ["service.kubernetes.io/service-proxy-name"] = "other" };
        Assert.Empty(Build([service], [slice]));
    }

    [Fact]
    public void A_named_target_port_may_have_another_number_in_each_slice()
    {
        var other = Slice(Pod("10.201.1.6"));
        other.Ports![0].Port = 9090;

        var rule = Assert.Single(Build([Web()], [Slice(Pod("10.201.1.5")), other]));
        Assert.Equal(["10.201.1.5:8080", "10.201.1.6:9090"], rule.Backends.Select(backend => backend.ToString()));
    }

    [Fact]
    public void A_service_without_endpoints_is_refused_in_an_additional_range_too()
    {
        var service = Web();
        service.Spec!.ClusterIP = "10.97.0.7";

        var script = Ruleset.Build(Build([service], []), Machines.ClusterCidr, Machines.ServiceCidr, null).ToScript();
        Assert.Contains("refused { 10.97.0.7 . tcp . 80 }", script, StringComparison.Ordinal);
    }

    internal static ReservedAddresses Machines { get; } =
        new(IPNetwork.Parse("10.201.0.0/16"), IPNetwork.Parse("10.96.0.0/16"), new HashSet<IPAddress> { IPAddress.Parse("10.99.1.1") });

    private static IReadOnlyList<ServicePortRule> Build(IEnumerable<Service> services, IEnumerable<EndpointSlice> slices) =>
        ServiceMap.Build(services, slices, "n1", Machines).Rules;

    internal static Service Web() => new()
    {
        Metadata = new ObjectMeta { Namespace = "default", Name = "web" },
        Spec = new ServiceSpec { ClusterIP = "10.96.0.7", Type = "ClusterIP", Ports = [new ServicePort { Name = "http", Port = 80, Protocol = "TCP" }] },
    };

    internal static EndpointSlice Slice(params Endpoint[] endpoints) => new()
    {
        AddressType = "IPv4",
        Metadata = new ObjectMeta { Namespace = "default", Name = "web-1", Labels = new() { ["kubernetes.io/service-name"] = "web" } },
        Ports = [new EndpointPort { Name = "http", Port = 8080, Protocol = "TCP" }],
        Endpoints = [.. endpoints],
    };

    internal static Endpoint Pod(string address, bool ready = true, bool serving = true, bool terminating = false, string node = "n1") => new()
    {
        Addresses = [address],
        NodeName = node,
        Conditions = new EndpointConditions { Ready = ready, Serving = serving, Terminating = terminating },
    };
}
