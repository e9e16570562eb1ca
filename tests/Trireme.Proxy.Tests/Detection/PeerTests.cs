using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Reachability;
using Trireme.Proxy.Detection;
using static Trireme.Proxy.Tests.Services.ServiceMapTests;

namespace Trireme.Proxy.Tests.Detection;

public sealed class PeerTests
{
    private static readonly ProxyOptions s_options = new()
    {
        NodeName = "n1",
        ClusterCidr = IPNetwork.Parse("10.201.0.0/16"),
    };

    [Fact]
    public void Peers_are_other_machines_with_the_addresses_that_only_they_claim()
    {
        var simulated = Node(5, "10.99.1.5");
        simulated.Metadata.Labels = new() { [WellKnownLabels.Simulated] = "true" };
        Node[] nodes =
        [
            Node(1, "10.99.1.1", "fd00::1"),
            Node(2, "10.99.1.2", "fd00::2"),
            Node(3, "10.99.1.3", "fd00::1"),
            Node(4, "127.0.0.1"),
            simulated,
            Node(6),
        ];

        Assert.Equal(
            ["10.99.1.2/32 fd00::2/128 10.201.2.0/24", "10.99.1.3/32 10.201.3.0/24"],
            Peer.Among(nodes, "n1", s_options.ClusterCidr).Select(peer => string.Join(' ', peer.Networks))
        );
    }

    [Fact]
    public void A_saved_peer_is_read_whole_or_not_at_all()
    {
        var peer = Assert.Single(Peer.Among([Node(2, "fd00::2")], "n1", s_options.ClusterCidr));
        var path = new PathStatus(peer.Networks[1], Verdict.Recovering, IPAddress.Parse("10.201.1.1"));
        var text = SavedPeers.Format([new PeerStatus(peer, Verdict.Unreachable, true, false) { Paths = [path] }]);

        Assert.Equal(text, SavedPeers.Format(SavedPeers.Parse("\0\0\n\n" + text.ReplaceLineEndings("\r\n"))));
        Assert.All(Enumerable.Range(0, text.Length), length => Assert.Empty(SavedPeers.Parse(text[..length])));
        Assert.Empty(SavedPeers.Parse(text.Replace(',', ';')));
        Assert.Empty(SavedPeers.Parse(text.Replace(",", ", ", StringComparison.Ordinal)));
    }

    [Fact]
    public void A_peer_that_was_saved_without_paths_is_read()
    {
        var status = Assert.Single(SavedPeers.Parse("n2 10.99.1.2 Unreachable True True 10.99.1.2/32,10.201.2.0/24\n"));

        Assert.Equal((Verdict.Unreachable, 2, 0), (status.Verdict, status.Peer.Networks.Count, status.Paths.Count));
    }

    [Theory]
    [InlineData("fd00::2", ">fd00::2 10.201.1.1>10.201.2.1")]
    [InlineData("ff02::1", "10.201.1.1>10.201.2.1")]
    public void Paths_lead_to_the_second_address_and_from_bridge_to_bridge(string second, string expected)
    {
        Node[] nodes = [Node(1, "10.99.1.1"), Node(2, "10.99.1.2", second)];
        var peer = Assert.Single(Peer.Among(nodes, "n1", s_options.ClusterCidr));

        var paths = peer.OtherNetworks.Select(network => $"{peer.SourceFor(network)}>{Peer.AddressIn(network)}");

        Assert.Equal(expected, string.Join(' ', paths));
    }

    [Theory]
    [InlineData("10.201.1.5", "n1", true, false)]
    [InlineData("10.201.1.5", "n1", false, true)]
    [InlineData("10.201.1.6", "n1", true, true)]
    [InlineData("10.201.2.5", "n2", true, true)]
    [InlineData("10.99.1.1", "n1", true, true)]
    public void Own_endpoints_are_current_when_each_ready_one_has_a_pod(
        string ip,
        string node,
        bool ready,
        bool expected
    ) =>
        Assert.Equal(
            expected,
            OwnEndpoints.AreCurrent(s_options, [Slice(Pod(ip, ready, node: node))], [IPAddress.Parse("10.201.1.6")])
        );

    private static Node Node(int number, params string[] addresses) =>
        new()
        {
            Metadata = new() { Name = $"n{number}" },
            Spec = new() { PodCIDR = $"10.201.{number}.0/24" },
            Status = new()
            {
                Addresses =
                [
                    .. addresses.Select(address => new NodeAddress { Type = "InternalIP", Address = address }),
                ],
            },
        };
}
