using Trireme.Primitives;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests;

public class NetworkDeviceTests
{
    [Fact]
    public void A_view_lists_the_addresses_only_after_a_change()
    {
        using var machine = new NetworkNamespace();
        machine.Ip("link add eth0 type bridge");
        machine.Ip("addr add 10.9.0.1/24 dev eth0");
        using var view = machine.Within(() => new Component.Kernel.AddressView(InterfaceAddress.All));
        var first = machine.Within(view.All);
        Assert.Same(first, machine.Within(view.All));

        machine.Ip("addr add fd00::1/64 dev eth0 nodad");
        Assert.Equal(["10.9.0.1", "fd00::1"], machine.Within(view.All).Select(own => $"{own.Address}"));
        machine.Ip("addr del 10.9.0.1/24 dev eth0");
        Assert.Equal(["fd00::1"], machine.Within(view.All).Select(own => $"{own.Address}"));
    }

    [Fact]
    public async Task An_interface_is_listed_whole_while_others_go()
    {
        using var node = new NetworkNamespace();
        node.Ip("link add eth0 index 7 address 02:00:00:00:00:07 type bridge");
        node.Ip("addr add 10.9.0.1/24 dev eth0");
        node.Ip("addr add fd00::1/64 dev eth0 nodad");
        var pods = Enumerable.Range(0, 30).ToList();
        foreach (var pod in pods)
        {
            node.Ip($"link add pod{pod} type veth peer name peer{pod}");
            node.Ip($"addr add 10.9.1.{pod}/32 dev pod{pod}");
        }

        var churn = Task.Run(
            () => pods.ForEach(pod => node.Ip($"link del pod{pod}")),
            TestContext.Current.CancellationToken
        );

        do
        {
            var device = node.Within(NetworkDevice.All).Single(found => found.Name == "eth0");
            Assert.Equal((7, "020000000007", false), (device.Index, $"{device.Hardware}", device.IsUp));
            Assert.Equal(
                ["10.9.0.1/24", "fd00::1/64"],
                device.Addresses.Select(own => $"{own.Address}/{own.PrefixLength}")
            );
        } while (!churn.IsCompleted);

        await churn;
    }

    [Fact]
    public void Aliases_and_point_to_point_addresses_are_listed_under_their_interface()
    {
        using var network = new NetworkNamespace();
        network.Ip("link add name left type veth peer name right");
        network.Ip("address add 192.0.2.1/25 dev left");
        network.Ip("address add 192.0.2.200/32 dev left label left:vip");
        network.Ip("address add 2001:db8::1/64 dev left");
        network.Ip("address add 198.51.100.1 peer 198.51.100.2 dev right");

        var listed = network.Within(NetworkDevice.IPv4Addresses).Where(address => address.Device != "lo");

        Assert.Equal(
            ["left 192.0.2.1/25", "left 192.0.2.200/32", "right 198.51.100.1/32"],
            listed.Select(address => $"{address.Device} {address.Address}/{address.PrefixLength}").Order()
        );
    }
}
