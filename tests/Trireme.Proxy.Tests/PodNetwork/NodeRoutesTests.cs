using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Tests.PodNetwork;

public class NodeRoutesTests
{
    [Fact]
    public void Every_other_node_with_a_range_and_an_address_gets_a_route()
    {
        var routes = Routes([Node("n1", "10.201.1.0/24", "10.99.1.1"), Node("n2", "10.201.2.0/24", "10.99.1.2"), Node("n3", null, "10.99.1.3"), Node("n4", "10.201.4.0/24", null)]);

        Assert.Equal(["10.201.2.0/24 via 10.99.1.2"], routes);
    }

    [Fact]
    public void A_batch_replaces_what_changed_and_removes_what_went()
    {
        var current = NodeRoutes.Parse("10.201.2.0/24 via 10.99.1.2\n10.201.3.0/24 via 10.99.1.3");
        var wanted = NodeRoutes.Parse("10.201.2.0/24 via 10.99.1.22");

        Assert.Equal(
            ["route replace 10.201.2.0/24 via 10.99.1.22 proto 84", "route del 10.201.3.0/24 proto 84"],
            NodeRoutes.Changes(wanted, current).Select(c => c.Command));
        Assert.Empty(NodeRoutes.Changes(wanted, wanted));
    }

    [Fact]
    public void A_gateway_of_another_family_is_passed_over()
    {
        var both = Node("n2", "10.201.2.0/24", "fd00::2");
        both.Status!.Addresses!.Add(new NodeAddress { Type = "InternalIP", Address = "10.99.1.2" });

        Assert.Equal(["10.201.2.0/24 via 10.99.1.2"], Routes([both, Node("n3", "10.201.3.0/24", "fd00::3"), Node("n4", "fd01::/64", "10.99.1.4")]));
    }

    [Fact]
    public void Routes_of_the_kernel_are_read() =>
        Assert.Equal(
            ["10.201.2.0/24 via 10.99.1.2", "10.201.3.0/32 via 10.99.1.3"],
            Text(NodeRoutes.Parse("10.201.2.0/24 via 10.99.1.2 dev eth0 \n10.201.3.0 via 10.99.1.3 dev eth0 linkdown\n10.201.4.0/24 dev cni0 scope link\n")));

    [Theory]
    [InlineData("10.201.9.0/24 via 192.0.2.1\nnetns exec x sh -c id\n#")]
    [InlineData("10.201.9.0/24\tdev lo")]
    [InlineData("10.201.9.1/24")]
    [InlineData("10.201.9.0")]
    [InlineData("0.0.0.0/1")]
    [InlineData("10.200.0.0/15")]
    [InlineData("192.0.2.0/24")]
    [InlineData("default")]
    public void A_range_that_is_none_inside_the_clusters_reaches_no_command(string range)
    {
        var ranges = PodRanges.Of([Node("n2", range, "10.99.1.2"), Node("n3", "10.201.3.0/24", "10.99.1.3")], "n1", Cluster);

        Assert.Equal("route replace 10.201.3.0/24 via 10.99.1.3 proto 84", NodeRoutes.ToBatch(NodeRoutes.Build(ranges.Others)));
        Assert.Equal("PodRangeInvalid", Assert.Single(ranges.Refusals).Reason);
    }

    [Theory]
    [InlineData("10.99.1.2\nnetns add x")]
    [InlineData("10.99.1.2 dev lo")]
    [InlineData("127.0.0.1")]
    [InlineData("0x0a630102")]
    public void An_address_that_is_none_reaches_no_command(string address) => Assert.Empty(Routes([Node("n2", "10.201.2.0/24", address)]));

    [Fact]
    public void Nobody_takes_the_pods_of_an_older_node_or_of_this_one()
    {
        var now = DateTimeOffset.UnixEpoch;
        Node[] nodes =
        [
            Node("n1", "10.201.1.0/24", "10.99.1.1", now.AddDays(9)), Node("n2", "10.201.2.0/24", "10.99.1.2", now),
            Node("thief", "10.201.2.0/25", "10.99.1.7", now.AddDays(1)), Node("wide", "10.201.0.0/16", "10.99.1.8", now.AddDays(1)),
            Node("old", "10.201.1.0/24", "10.99.1.9", now), Node("n3", "10.201.3.0/24", "10.99.1.3", now.AddDays(2)),
        ];

        var ranges = PodRanges.Of(nodes, "n1", Cluster);

        Assert.Equal("10.201.1.0/24", ranges.Own?.ToString());
        Assert.Equal(["10.201.2.0/24 via 10.99.1.2", "10.201.3.0/24 via 10.99.1.3"], Text(NodeRoutes.Build(ranges.Others)));
        Assert.Equal(["old", "thief", "wide"], ranges.Refusals.Select(r => r.About.Metadata.Name).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void The_network_configuration_names_the_nodes_range_and_its_own_state()
    {
        var text = System.Text.Encoding.UTF8.GetString(CniConfig.Build(IPNetwork.Parse("10.201.7.0/24"), "/data/cni", 1450));

        Assert.Contains("\"subnet\": \"10.201.7.0/24\"", text, StringComparison.Ordinal);
        Assert.Contains("\"dataDir\": \"/data/cni\"", text, StringComparison.Ordinal);
        Assert.Contains("\"mtu\": 1450", text, StringComparison.Ordinal);
    }

    private static IPNetwork Cluster { get; } = IPNetwork.Parse("10.201.0.0/16");

    private static IEnumerable<string> Routes(IEnumerable<Node> nodes) => Text(NodeRoutes.Build(PodRanges.Of(nodes, "n1", Cluster).Others));

    private static IEnumerable<string> Text(IReadOnlyDictionary<IPNetwork, IPAddress> routes) =>
        routes.Select(r => $"{r.Key} via {r.Value}").Order(StringComparer.Ordinal);

    private static Node Node(string name, string? podCidr, string? address, DateTimeOffset? created = null) => new()
    {
        Metadata = new ObjectMeta { Name = name, CreationTimestamp = created },
        Spec = new NodeSpec { PodCIDR = podCidr },
        Status = new NodeStatus { Addresses = address is null ? [] : [new NodeAddress { Type = "InternalIP", Address = address }] },
    };
}
