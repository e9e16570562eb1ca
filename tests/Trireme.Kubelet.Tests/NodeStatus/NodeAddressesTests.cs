using System.Net;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.NodeStatus;
using Trireme.Primitives;

namespace Trireme.Kubelet.Tests.NodeStatus;

public sealed class NodeAddressesTests
{
    [Fact]
    public void The_second_address_is_taken_when_a_router_gives_it_and_kept_until_there_is_another()
    {
        List<InterfaceAddress> present = [new("eth0", IPAddress.Parse("10.0.0.1"), 24)];
        var addresses = new NodeAddresses("10.0.0.1", IPAddress.IPv6Any, () => present);
        Assert.Equal(["10.0.0.1"], addresses.Known);

        present.Add(new("eth0", IPAddress.Parse("fd00::1"), 64));
        Assert.Equal(["10.0.0.1", "fd00::1"], addresses.Look());
        present.RemoveAt(1);
        Assert.Equal(["10.0.0.1", "fd00::1"], addresses.Look());
        present.Add(new("eth0", IPAddress.Parse("fd01::1"), 64));
        addresses.Look();
        Assert.Equal(["10.0.0.1", "fd01::1"], addresses.Known);
    }

    [Theory]
    [InlineData("fd00::1", "fd00:201::5")]
    [InlineData("10.0.0.1", "10.201.0.5")]
    public void A_pods_first_address_is_of_the_nodes_first_family(string node, string first) =>
        Assert.Equal(first, PodRuntimeStatus.InOrderOf(["10.201.0.5", "fd00:201::5"], node)[0]);
}
