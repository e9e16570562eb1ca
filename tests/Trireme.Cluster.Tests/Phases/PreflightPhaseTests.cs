using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Phases;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Phases;

public sealed class PreflightPhaseTests
{
    private static MachineConfig Config => new()
    {
        Name = "server-1",
        AdvertiseAddress = IPAddress.Parse("10.0.0.1"),
        VirtualIP = IPAddress.Parse("10.0.0.100"),
    };

    [Fact]
    public void Every_port_that_a_component_listens_on_is_looked_at()
    {
        var server = PreflightPhase.WantedPorts(Config).Select(p => $"{p.Address}:{p.Number}").ToHashSet();
        Assert.Superset(
            new HashSet<string>
            {
                "10.0.0.1:6443", "127.0.0.1:6443", "10.0.0.100:6443", "10.0.0.1:2379", "127.0.0.1:2379", "10.0.0.1:2380", "127.0.0.1:2381",
                "127.0.0.1:7443", "0.0.0.0:10250", "127.0.0.1:10248", "127.0.0.1:10256", "127.0.0.1:10257", "127.0.0.1:10259",
            },
            server);
        Assert.Equal([7443, 10250, 10248, 10256, 7449], PreflightPhase.WantedPorts(Config with { Role = MachineRole.Worker }).Select(p => p.Number));
    }

    [Fact]
    public void A_port_is_used_when_somebody_listens_on_it_on_this_address_or_on_all()
    {
        using var somebody = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        somebody.Bind(new IPEndPoint(IPAddress.Any, 0));
        somebody.Listen();
        var port = ((IPEndPoint)somebody.LocalEndPoint!).Port;
        Assert.True(PreflightPhase.IsUsed(new(IPAddress.Loopback, port, "it")));

        // An address that this machine does not have yet.
        Assert.True(PreflightPhase.IsUsed(new(IPAddress.Parse("192.0.2.7"), port, "it")));
        somebody.Dispose();
        Assert.False(PreflightPhase.IsUsed(new(IPAddress.Loopback, port, "it")));
        Assert.False(PreflightPhase.IsUsed(new(IPAddress.Parse("192.0.2.7"), port, "it")));
    }

    [Fact]
    public void A_directory_whose_sockets_the_kernel_could_not_name_is_refused()
    {
        Assert.Null(PreflightPhase.TooLong(new MachineDirectory(MachineDirectory.DefaultRoot)));
        Assert.Contains("too long by 1 characters", PreflightPhase.TooLong(new MachineDirectory("/" + new string('x', 74))));
        Assert.Null(PreflightPhase.TooLong(new MachineDirectory("/" + new string('x', 73))));
    }

    [Fact]
    public void A_virtual_address_that_is_the_machines_own_is_refused()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "preflight looks no further without root");
        using var temporary = new TempDirectory();
        using var context = new PhaseContext(new MachineDirectory(temporary["machine"]), Config with { VirtualIP = Config.AdvertiseAddress }, NullLoggerFactory.Instance, TimeProvider.System);
        Assert.Contains(PreflightPhase.Problems(context), p => p.StartsWith("--virtual-ip 10.0.0.1 is this machine's own address", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("10.0.0.100", false, false)]
    [InlineData("10.0.1.100", false, false)] // the interface's second network
    [InlineData("10.0.2.100", false, true)] // that of another interface
    [InlineData("192.0.2.10", false, true)]
    [InlineData("192.0.2.10", true, false)]
    public void A_virtual_address_outside_the_networks_of_the_link_is_warned_of(string address, bool routed, bool warned)
    {
        InterfaceAddress[] present =
            [new("eth0", Config.AdvertiseAddress, 24), new("eth0", IPAddress.Parse("fd00::1"), 64), new("eth0", IPAddress.Parse("10.0.1.1"), 24), new("eth1", IPAddress.Parse("10.0.2.1"), 24)];
        var warnings = PreflightPhase.Warnings(Config with { VirtualIP = IPAddress.Parse(address), VirtualIPIsRouted = routed }, present, new(6, 1), []);
        Assert.Equal(warned, warnings.Any(w => w.Contains("--virtual-ip", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("6.1.0.28", "/dev/sda5 partition 998396 0 -2", true)]
    [InlineData("6.4.0.0", "/dev/sda5 partition 998396 0 -2", false)]
    [InlineData("6.1.0.28", "/dev/zram0 partition 998396 0 100", false)]
    [InlineData("6.1.0.28", null, false)]
    public void Swap_that_Secrets_can_reach_is_warned_of(string kernel, string? swap, bool warned)
    {
        const string Heading = "Filename Type Size Used Priority";
        var warnings = PreflightPhase.Warnings(Config with { Role = MachineRole.Worker }, [], Version.Parse(kernel), swap is null ? [Heading] : [Heading, swap]);
        Assert.Equal(warned, warnings.Any(w => w.Contains("swapoff", StringComparison.Ordinal)));
    }

    [Fact]
    public void A_new_disk_that_is_mounted_at_the_data_directory_counts_as_empty()
    {
        using var temporary = new TempDirectory();
        Directory.CreateDirectory(temporary["lost+found"]);
        Assert.Null(PreflightPhase.DataDirectoryProblem(new MachineDirectory(temporary.Path)));
        Directory.CreateDirectory(temporary["photos"]);
        Assert.Contains("it contains photos", PreflightPhase.DataDirectoryProblem(new MachineDirectory(temporary.Path)));
    }

    [Fact]
    public void A_kernel_without_the_bridge_filter_is_named_with_the_remedy()
    {
        using var temporary = new TempDirectory();
        Assert.Contains("modprobe br_netfilter", KernelModules.Missing(temporary.Path));
        Directory.CreateDirectory(temporary["net/bridge"]);
        File.WriteAllText(temporary["net/bridge/bridge-nf-call-iptables"], "1");
        Assert.Null(KernelModules.Missing(temporary.Path));
    }
}
