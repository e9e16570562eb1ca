using System.Net;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Settings;
using Trireme.Cluster.VirtualIp;
using Trireme.Primitives;

namespace Trireme.Cluster.Tests.Settings;

public sealed class VirtualIpChangeTests
{
    private static readonly IPAddress s_former = IPAddress.Parse("10.0.0.100");
    private static readonly MachineConfig s_next = new()
    {
        Name = "a",
        AdvertiseAddress = IPAddress.Parse("10.0.0.1"),
        VirtualIP = IPAddress.Parse("10.0.0.101"),
    };

    [Theory]
    [InlineData("10.0.0.101", false, "^$")]
    [InlineData("10.0.1.101", false, "outside the subnets")]
    [InlineData("10.0.1.101", true, "^$")]
    [InlineData("fd00::101", true, "not an IPv4 address")]
    [InlineData("10.0.0.255", false, "broadcast")]
    [InlineData("10.0.0.0", false, "broadcast")]
    [InlineData("127.0.0.9", true, "loopback")]
    [InlineData("10.0.0.1", false, "own address")]
    [InlineData("10.96.0.9", true, "inside serviceCIDR")]
    public void A_server_checks_the_address_against_its_networks(string address, bool isRouted, string problem)
    {
        var config = s_next with { VirtualIP = IPAddress.Parse(address), VirtualIPIsRouted = isRouted };
        InterfaceAddress[] present = [new("eth0", config.AdvertiseAddress, 24)];

        Assert.Matches(problem, string.Concat(VirtualIpCheck.Problems(config, present)));
    }

    [Theory]
    [InlineData("""{"spec":{"loadBalancerIP":"10.0.0.100"}}""", "remove it there first")]
    [InlineData("""{"spec":{"externalIPs":["10.0.0.100"]}}""", "remove it there first")]
    [InlineData("""{"status":{"loadBalancer":{"ingress":[{"ip":"10.0.0.101"}]}}}""", "is the address of Service")]
    [InlineData("""{"status":{"loadBalancer":{"ingress":[{"ip":"10.0.0.100"}]}}}""", "^$")]
    public void A_service_must_not_lose_its_address(string json, string problem)
    {
        var service = ModelJson.Read<Service>(Encoding.UTF8.GetBytes(json));
        service.Metadata = new() { Namespace = "default", Name = "web" };

        Assert.Matches(problem, string.Concat(VirtualIpPreflight.Problems(s_former, s_next, [], [], [service])));
    }

    [Fact]
    public void An_older_machine_an_endpoint_and_a_node_each_stop_the_change()
    {
        var older = new MachineSettings("old", MachineRole.Worker, SettingsState.Current, 0, [], null);
        var node = new Node
        {
            Metadata = new() { Name = "off" },
            Status = new() { Addresses = [new() { Type = "InternalIP", Address = "10.0.0.101" }] },
        };
        var next = s_next with { ControlPlaneEndpoint = "10.0.0.100:6443" };
        MachineSettings[] machines = [older, older with { Name = "new", CanChangeVirtualIP = true }];

        Assert.Collection(
            VirtualIpPreflight.Problems(s_former, next, machines, [node], []),
            problem => Assert.StartsWith("old runs an older version", problem, StringComparison.Ordinal),
            problem => Assert.StartsWith("controlPlaneEndpoint is", problem, StringComparison.Ordinal),
            problem => Assert.Equal("10.0.0.101 is the address of off", problem)
        );
    }

    [Fact]
    public void A_report_of_the_previous_release_cannot_change_it()
    {
        const string Released = """{"id":"initial","number":0,"overrides":[],"fingerprints":{},"failure":null}""";
        using var machine = new SettingsMachine();

        Assert.False(SettingsJson.Parse(Released, SettingsJson.Default.SettingsReport, "report").CanChangeVirtualIP);
        Assert.True(machine.Local.Report().CanChangeVirtualIP);
    }

    // Release 0.3.0 erases a fixed setting that it finds among the applied values, and rewrites the cluster's values.
    [Theory]
    [InlineData("")]
    [InlineData("virtualIP: 10.0.0.100\n")]
    public async Task The_new_address_is_stored_where_the_previous_release_keeps_it(string line)
    {
        using var machine = new SettingsMachine();
        machine.ConfigText += line;
        var revision = await machine.SetAsync("virtualIP: 10.0.0.101");
        Assert.True(machine.Local.Has(revision));

        var stored = await File.ReadAllTextAsync(
            Path.Combine(machine.Directory.Root, "settings.json"),
            TestContext.Current.CancellationToken
        );
        var none = new Dictionary<string, string>();
        var rewritten = MachineConfig.WithClusterValues(
            machine.Directory,
            none,
            new Dictionary<string, string?>(),
            save: true
        );

        Assert.Empty(ApiNode.Parse(stored)["values"]!.AsObject()!);
        Assert.Equal(s_next.VirtualIP, rewritten.VirtualIP);
    }

    [Fact]
    public async Task A_failed_change_and_a_rollback_restore_the_former_address()
    {
        using var machine = new SettingsMachine { FailsHealthCheck = true };
        machine.ConfigText += "virtualIP: 10.0.0.100\n";
        Assert.Equal("unhealthy", await machine.ApplyAsync(machine.Propose("virtualIP: 10.0.0.101").To));
        Assert.Equal(s_former, machine.Config.VirtualIP);

        machine.FailsHealthCheck = false;
        var revision = await machine.SetAsync("virtualIP: 10.0.0.101");
        Assert.True(machine.Local.RestoresVirtualIP(s_next with { VirtualIP = s_former }));
        Assert.False(machine.Local.RestoresVirtualIP(s_next));
        Assert.Null(
            await machine.ApplyAsync(SettingsProposal.Rollback(new(revision, Previous: SettingsRevision.Initial)).To)
        );
        Assert.Equal(s_former, machine.Config.VirtualIP);
    }
}
