using System.Diagnostics;
using System.Net;
using Trireme.Chaos.Faults;
using Trireme.Cluster.Reporting;
using Trireme.Lab;
using Trireme.Lab.Remote;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Chaos.Tests.Faults;

public class SshFaultsTests(SshMachine machine) : IClassFixture<SshMachine>
{
    private readonly Strike _strike = new(
        ["a"], new ClusterStatus { Nodes = [new("a", "", true, true, SshMachine.Address, "", false), new("b", "", true, true, SshMachine.PeerAddress, "", false)] }, new Random(1));

    [Theory]
    [InlineData("apiserver-hung", "kubeadm", "hit kube-apiserver on a")]
    [InlineData("scheduler-hung", "trireme", "hit trireme scheduler on a")]
    [InlineData("kubelet-hung", "k3s", "hit k3s agent on a")]
    public async Task A_process_hangs_until_that_is_taken_back(string fault, string process, string note)
    {
        await InjectAsync(fault);
        await Eventually.HoldsAsync(() => machine.StateOf(process) == 'T', "it is halted");
        Assert.Equal([note], _strike.Notes);

        await _strike.UndoAsync();

        await Eventually.HoldsAsync(() => machine.StateOf(process) == 'S', "it goes on");
        Assert.Empty(Directory.GetFiles(machine.PathOf("run"), "trireme-*"));
    }

    [Fact]
    public async Task Only_the_machines_own_etcd_is_killed()
    {
        await InjectAsync("etcd-killed");

        await Eventually.HoldsAsync(() => machine.StateOf("etcd") == 'X', "it is gone");
        Assert.Equal(('S', 'S'), (machine.StateOf("pod"), machine.StateOf("bystander")));
        Assert.Equal("on a: no etcd runs there", (await Assert.ThrowsAsync<FaultMissedException>(() => InjectAsync("etcd-killed"))).Message);
    }

    [Fact]
    public async Task A_partition_lets_only_ssh_through()
    {
        await InjectAsync("partition");
        Assert.False(machine.IsReached);

        await _strike.UndoAsync();

        await Eventually.HoldsAsync(() => machine.IsReached, "it is healed");
        Assert.Empty(machine.Network.Inside("nft", "list ruleset").Succeeded());
    }

    [Fact]
    public async Task The_machine_takes_back_what_nobody_else_does()
    {
        await RunAsync(NodeScripts.Hang, "apiserver", "forgotten", "1");
        await RunAsync(NodeScripts.Partition, "1", SshMachine.PeerAddress, "2001:db8::2");

        await Eventually.HoldsAsync(() => machine.StateOf("kubeadm") == 'S' && machine.IsReached, "both are over");
        await RunAsync(NodeScripts.Heal);
    }

    [Fact]
    public async Task A_cut_does_not_need_its_script_to_end()
    {
        using (var cut = Process.Start("nsenter", ["--net=/run/netns/" + machine.Network.Name, "sh", "-c", NodeScripts.Cut, "cut", SshMachine.Address, "0", "600"]))
        {
            await Eventually.HoldsAsync(() => machine.Network.Inside("nft", "list ruleset").Output.Contains("\"eth0\" timeout 10m expires", StringComparison.Ordinal), "the kernel counts");
            cut.Kill(entireProcessTree: true);
        }

        Assert.False(machine.IsReached);

        machine.Network.Inside("sh", $"-s {SshMachine.Address} 0 1", NodeScripts.Cut).Succeeded();
        Assert.Empty(machine.Network.Inside("nft", "list ruleset").Succeeded());
        await Eventually.HoldsAsync(() => machine.IsReached, "it is over");
    }

    [Fact]
    public async Task A_reboot_is_over_when_the_machine_is_back()
    {
        await InjectAsync("reboot");

        Assert.Equal("other", await RunAsync(NodeScripts.Boot));
    }

    [Fact]
    public async Task Who_is_not_let_in_is_told()
    {
        var refusal = await Assert.ThrowsAsync<LabException>(() => machine.LoginOf("stranger").RunAsync(IPAddress.Parse(SshMachine.Address), "true", [], CancellationToken.None));

        Assert.Contains("Permission denied", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("-oProxyCommand=x")]
    [InlineData("root@host")]
    [InlineData("root\n")]
    [InlineData("")]
    public void A_user_is_only_a_name(string user) => Assert.Throws<ConfigurationException>(() => new SshLogin(user));

    private Task InjectAsync(string name) => SshFaults.Of(machine.LoginOf("root"), TimeProvider.System).Single(f => f.Name == name).InjectAsync(_strike, TestContext.Current.CancellationToken);

    private async Task<string> RunAsync(string script, params string[] arguments)
    {
        var (succeeded, output) = await machine.LoginOf("root").RunAsync(IPAddress.Parse(SshMachine.Address), script, arguments, TestContext.Current.CancellationToken);
        Assert.True(succeeded, output);
        return output;
    }
}
