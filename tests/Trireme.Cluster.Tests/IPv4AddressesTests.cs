using Trireme.Primitives;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests;

public class IPv4AddressesTests
{
    [Fact]
    public void Aliases_and_point_to_point_addresses_are_listed_under_their_interface()
    {
        using var network = new NetworkNamespace();
        network.Ip("link add a type veth peer name b");
        network.Ip("address add 192.0.2.1/25 dev a");
        network.Ip("address add 192.0.2.200/32 dev a label a:vip");
        network.Ip("address add 2001:db8::1/64 dev a");
        network.Ip("address add 198.51.100.1 peer 198.51.100.2 dev b");

        var listed = network.Within(IPv4Addresses.Read).Where(address => address.Device != "lo");

        Assert.Equal(
            ["a 192.0.2.1/25", "a 192.0.2.200/32", "b 198.51.100.1/32"],
            listed.Select(address => $"{address.Device} {address.Address}/{address.PrefixLength}").Order()
        );
    }
}
