using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Proxy.Overlay;

namespace Trireme.Proxy.Tests.Overlay;

public sealed class OverlayPlanTests
{
    private const string Key = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAE=";

    [Theory]
    [InlineData("link=10.99.0.0/16", "link=10.99.0.0/16", "Plain")]
    [InlineData("link=10.99.1.0/24", "link=10.99.2.0/24", "Vxlan")]
    [InlineData("link=10.99.0.0/16", "link=10.99.2.0/24", "Vxlan")]
    [InlineData("link=10.99.0.0/16 mode=always", "link=10.99.0.0/16 later=word", "Vxlan")]
    [InlineData("link=10.99.1.0/24 key=" + Key, "link=10.99.2.0/24", "Vxlan")]
    [InlineData("link=10.99.1.0/24 key=" + Key, "link=10.99.2.0/24 key=x\n[Peer]", "Vxlan")]
    [InlineData("link=10.99.1.0/24 key=" + Key, "link=10.99.2.0/24 key=" + Key, "WireGuard")]
    public void Both_sides_choose_alike(string ofOne, string ofTwo, string way)
    {
        var (one, two) = (Node(1, ofOne), Node(2, ofTwo));

        Assert.Equal((way, way), (Choose(one, two).Single().Way.ToString(), Choose(two, one).Single().Way.ToString()));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("link=x")]
    public void A_node_that_offers_nothing_gets_no_tunnel(string? offer) => Assert.Equal(Way.Plain, Choose(Node(1, "link=10.99.1.0/24 mode=always"), Node(2, offer)).Single().Way);

    [Theory]
    [InlineData(null, false)]
    [InlineData("link=10.99.0.0/16", false)]
    [InlineData("link=10.99.2.0/24", true)]
    [InlineData("link=10.99.0.0/16 mode=always", true)]
    public void On_one_link_nothing_is_offered_unless_the_other_needs_it(string? offer, bool isNeeded) =>
        Assert.Equal(isNeeded, OverlayPlan.IsNeeded(IPAddress.Parse("10.99.1.2"), IPNetwork.Parse("10.99.0.0/16"), [Node(2, offer)]));

    [Fact]
    public void Who_names_the_key_of_another_does_not_get_his_packets()
    {
        var peers = Choose(Node(1, "link=10.99.1.0/24 key=" + Key), Node(2, "link=10.99.2.0/24 key=" + Key), Node(3, "link=10.99.3.0/24 key=" + Key));

        Assert.EndsWith($"51884\n[Peer]\nPublicKey = {Key}\nAllowedIPs = 10.201.2.0/24, 10.201.3.0/24\n", WireGuardDevice.Config(WireGuardKey.Read(Key)!, peers), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("")]
    [InlineData("10.99.1.2 10.201.1.0/24 1500\n10.99.2.2 10.201.2")]
    [InlineData("10.99.1.2 default 1500\n")]
    public void A_damaged_file_is_no_plan(string text) => Assert.Null(OverlayPlan.Parse(text));

    private static List<Peer> Choose((Node Node, IPNetwork) own, params (Node, IPNetwork)[] others) => OverlayPlan.Choose(OverlayPlan.AddressOf(own.Node)!, OverlayOffer.Of(own.Node)!, others);

    private static (Node, IPNetwork) Node(int n, string? offer) => (
        new Node
        {
            Metadata = new ObjectMeta { Name = $"n{n}", Annotations = offer is null ? null : new() { [OverlayOffer.Annotation] = offer } },
            Status = new NodeStatus { Addresses = [new NodeAddress { Type = "InternalIP", Address = $"10.99.{n}.2" }] },
        },
        IPNetwork.Parse($"10.201.{n}.0/24"));
}
