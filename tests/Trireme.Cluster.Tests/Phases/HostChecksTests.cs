using System.Net;
using Trireme.Api;
using Trireme.Cluster.Preflight;
using Trireme.Primitives;

namespace Trireme.Cluster.Tests.Phases;

/// <summary>The checks' reading of other programs' output. eng/firewall-test runs the real programs.</summary>
public class HostChecksTests
{
    private static readonly InterfaceAddress s_link = new("eth0", IPAddress.Parse("192.0.2.1"), 24);
    private static readonly MachineConfig s_server = new()
    {
        Name = "a",
        AdvertiseAddress = s_link.Address,
        VirtualIP = IPAddress.Parse("192.0.2.9"),
        PodCidr = "10.50.0.0/16",
    };

    [Fact]
    public void Every_port_of_a_machine_has_a_flow_or_is_not_for_other_machines()
    {
        int[] others =
        [
            22,
            179,
            3784,
            10249,
            Ports.EtcdMetrics,
            Ports.KubeletHealthz,
            Ports.ProxyHealthz,
            Ports.ControllerManager,
            Ports.Scheduler,
            Ports.ContainerdMetrics,
        ];

        Assert.Empty(
            Ports.OfMachines.Except(others).Except(Flows(MachineRole.Server).Select(f => f.Ports?.First ?? 0))
        );
    }

    [Theory]
    [InlineData("-p tcp -m multiport --dports 22,6000:7000 -j ACCEPT", true)]
    [InlineData("-p udp -m udp --dport 6443 -j ACCEPT", false)]
    [InlineData("-s 192.0.2.0/24 -m comment --comment \"not -j DROP\" -j ACCEPT", true)]
    [InlineData("-s 203.0.113.5/32 -j ACCEPT", false)]
    [InlineData("-s 192.0.2.2/32 -p tcp -m tcp --dport 6443 -j ACCEPT", true)]
    [InlineData("-i eth+ -j ACCEPT", true)]
    [InlineData("! -i eth0 -j ACCEPT", false)]
    [InlineData("-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", false)]
    [InlineData("-j RETURN\n-A user -j ACCEPT", false)]
    [InlineData("-p tcp -j REJECT --reject-with tcp-reset\n-A user -j ACCEPT", false)]
    public void Rules_are_followed_in_order(string rule, bool accepted)
    {
        var saved = $"*nat\n:INPUT ACCEPT\nCOMMIT\n*filter\n:INPUT DROP [0:0]\n-A INPUT -j user\n-A user {rule}\n";
        var api = Flows(MachineRole.Server).Single(flow => flow.Ports?.First == Ports.ApiServer);

        Assert.Equal(accepted, new IptablesFilter(saved, s_link).Accepts(api));
    }

    [Theory]
    [InlineData(MachineRole.Witness, "ufw allow 2379,2380,7446/tcp")]
    [InlineData(MachineRole.Worker, "ufw allow 7446,10250,30000:32767/tcp")]
    [InlineData(MachineRole.Worker, "ufw route allow to 10.50.0.0/16")]
    [InlineData(MachineRole.Server, "ufw allow to 224.0.0.18/32")]
    public async Task The_ufw_fix_follows_role_and_settings(MachineRole role, string command)
    {
        var host = Prints("*filter\n:INPUT DROP\n:FORWARD DROP\n:ufw-user-input -\n");

        Assert.Contains(command, Assert.Single(await IptablesCheck.RunAsync(Flows(role), s_link, host)).Fix);
    }

    [Fact]
    public async Task Dockers_policy_is_reported_until_its_fix_is_applied()
    {
        const string Saved = "*filter\n:FORWARD DROP\n:DOCKER-USER -\n-A FORWARD -j DOCKER-USER\n";
        var flows = Flows(MachineRole.Worker);

        var finding = Assert.Single(await IptablesCheck.RunAsync(flows, s_link, Prints(Saved)));
        var added = string.Join('\n', finding.Fix).Replace("iptables -I", "-A", StringComparison.Ordinal);

        Assert.Equal("forward-policy", finding.Check);
        Assert.Empty(await IptablesCheck.RunAsync(flows, s_link, Prints(Saved + added)));
        Assert.Empty(await IptablesCheck.RunAsync(Flows(MachineRole.Witness), s_link, Prints(Saved)));
    }

    [Fact]
    public async Task Firewalld_gets_only_the_missing_ports_in_the_zone_of_the_interface()
    {
        var host = Prints("public\n  ports: 7446/tcp\n\nwork (active)\n  interfaces: eth0\n  ports: 2379-2380/tcp\n");

        var finding = Assert.Single(await FirewalldCheck.RunAsync(Flows(MachineRole.Witness), s_link, host));

        Assert.Equal("firewall-cmd --permanent --zone=work --add-port=7446/tcp --add-port=7445/udp", finding.Fix[0]);
    }

    [Theory]
    [InlineData("interface-name:cni0", true)]
    [InlineData("mac:00:11:22:33:44:55,interface-name:cni*;interface-name:trireme-*", false)]
    [InlineData("*,except:type:wifi", false)]
    public async Task NetworkManager_must_leave_all_interfaces_of_the_pod_network_alone(string devices, bool reported)
    {
        var finding = await NetworkManagerCheck.RunAsync(
            (program, _) =>
                Task.FromResult<string?>(program == "nmcli" ? "running\n" : $"[keyfile]\nunmanaged-devices={devices}\n")
        );

        Assert.Equal(reported, finding is not null);
    }

    [Theory]
    [InlineData(-6, true)]
    [InlineData(4, false)]
    [InlineData(6, true)]
    public void A_clock_may_be_five_minutes_off(int minutes, bool refused)
    {
        var reference = DateTimeOffset.UnixEpoch.AddYears(57);

        Assert.Equal(
            refused,
            HostClock.Skew(reference.AddMinutes(minutes), reference, "a server") is { IsError: true }
        );
    }

    [Theory]
    [InlineData("apt-get", "apt-get install nftables iproute2 keepalived")]
    [InlineData("dnf", "dnf install nftables iproute keepalived")]
    public void Missing_packages_have_the_distributions_names(string manager, string command)
    {
        var packages = new HostPackages(s_server, program => program == manager || program == "mount" ? program : null);

        Assert.Equal(command, Assert.Single(packages.Finding()!.Fix));
    }

    [Fact]
    public void A_node_without_tar_is_warned()
    {
        var warning = new HostPackages(s_server, program => program == "dnf" ? program : null).TarWarning();

        Assert.True(warning is { IsError: false, Fix: ["dnf install tar"] });
        Assert.Null(new HostPackages(s_server, program => program).TarWarning());
        Assert.Null(new HostPackages(s_server with { Role = MachineRole.Witness }, _ => null).TarWarning());
    }

    private static IReadOnlyList<Flow> Flows(MachineRole role) =>
        FlowTable.Of(s_server with { Role = role }, s_link, hasCeph: false);

    private static HostQuery Prints(string output) => (_, _) => Task.FromResult<string?>(output);
}
