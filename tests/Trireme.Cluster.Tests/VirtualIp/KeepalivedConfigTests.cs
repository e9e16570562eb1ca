using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Trireme.Cluster.VirtualIp;

namespace Trireme.Cluster.Tests.VirtualIp;

public sealed partial class KeepalivedConfigTests
{
    private static string Text => TextOf(1);

    [Fact]
    public void Two_holders_that_do_not_hear_each_other_do_not_pull_clients_to_and_fro()
    {
        Assert.DoesNotContain("garp_master_refresh", Text);

        // And when they hear each other again, the one that stays is the last that clients have heard.
        Assert.Contains("vrrp_higher_prio_send_advert true", Text);
        Assert.Contains("vrrp_garp_lower_prio_repeat 3", Text);
    }

    [Fact]
    public void No_script_is_run_periodically()
    {
        Assert.DoesNotContain("vrrp_script", Text);
        Assert.Contains("vrrp_notify_fifo_script \"'/var/lib/trireme/keepalived/watchdog.sh'\"", Text);
    }

    [Fact]
    public void The_script_may_lie_in_a_directory_with_an_apostrophe()
    {
        var config = new MachineConfig { Name = "a", AdvertiseAddress = IPAddress.Loopback, VirtualIP = IPAddress.Parse("10.0.1.100") };

        Assert.Contains("\"'/bob'\"'\"'\"'\"'\"'\"'s data/keepalived/watchdog.sh'\"", new KeepalivedConfig(new("/bob's data"), config).Configuration("eth0"));
    }

    [Fact]
    public void A_server_that_returns_moves_nothing()
    {
        Assert.Contains("state BACKUP", Text);
        Assert.Contains("nopreempt", Text);
    }

    [Fact]
    public void Of_three_neighbours_one_takes_the_place_of_a_dead_holder_before_the_next_does()
    {
        for (var first = 1; first < 252; first++)
        {
            var priorities = Enumerable.Range(first, 3).Select(PriorityOf).Order().ToList();
            var lead = Math.Min(priorities[1] - priorities[0], priorities[2] - priorities[1]);

            // RFC 9568, 6.1: a backup waits shorter by this part of 300 ms. On one network an advertisement needs less than a tenth of what is left.
            Assert.True(lead * 300 / 256 >= 18, $"10.0.0.{first} and its neighbours: {string.Join(", ", priorities)}");
            Assert.InRange(priorities[0], 1, 254);
            Assert.InRange(priorities[2], 1, 254);
        }
    }

    private static int PriorityOf(int lastByte) => int.Parse(Priority().Match(TextOf(lastByte)).Groups[1].Value, CultureInfo.InvariantCulture);

    private static string TextOf(int lastByte) => new KeepalivedConfig(
        new MachineDirectory("/var/lib/trireme"),
        new MachineConfig { Name = "server-1", AdvertiseAddress = new IPAddress([10, 0, 0, (byte)lastByte]), VirtualIP = IPAddress.Parse("10.0.1.100") }).Configuration("eth0");

    [GeneratedRegex(@"\bpriority (\d+)")]
    private static partial Regex Priority();
}
