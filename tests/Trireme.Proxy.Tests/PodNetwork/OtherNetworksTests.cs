using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Proxy.Detection;
using Trireme.Proxy.PodNetwork;
using Trireme.Proxy.Policies;
using Trireme.TestKit;

namespace Trireme.Proxy.Tests.PodNetwork;

public sealed class OtherNetworksTests : IDisposable
{
    private static readonly IPNetwork s_pods = IPNetwork.Parse("10.201.0.0/16");

    private readonly TempDirectory _disk = new();

    public OtherNetworksTests() => File.WriteAllBytes(_disk[CniConfig.FileName], Own(0));

    public void Dispose() => _disk.Dispose();

    [Fact]
    public void A_chained_plugin_survives_a_change_of_our_configuration()
    {
        var edited = JsonNode.Parse(Own(0))!;
        edited["plugins"]!.AsArray().Add(JsonNode.Parse("""{"type":"mesh"}"""));
        var present = Encoding.UTF8.GetBytes(edited.ToJsonString());

        Assert.Same(present, OtherCniPlugins.KeepChained(Own(0), present));
        var plugins = JsonNode.Parse(OtherCniPlugins.KeepChained(Own(1400), present))!["plugins"]!;
        Assert.Equal((1400, "mesh"), ((int)plugins[0]!["mtu"]!, (string?)plugins[2]!["type"]));
    }

    [Theory]
    [InlineData("")]
    [InlineData("[]")]
    [InlineData("""{"plugins":[null,1]}""")]
    [InlineData("""{"plugins":[],"plugins":[]}""")]
    public void A_damaged_configuration_is_replaced(string present) =>
        Assert.Equal(Own(0), OtherCniPlugins.KeepChained(Own(0), Encoding.UTF8.GetBytes(present)));

    [Theory]
    [InlineData("05-other.conflist", "{}", true)]
    [InlineData("87-podman.conflist", "{}", false)]
    [InlineData("00-multus.conf", """{"delegates":[{"name":"trireme"}]}""", false)]
    public void A_network_that_takes_the_place_of_ours_is_noticed(string file, string text, bool overrides)
    {
        File.WriteAllText(_disk[file], text);
        Assert.Equal(overrides ? file : null, OtherCniPlugins.FindOverride(_disk.Path));
    }

    [Fact]
    public async Task The_bridge_is_removed_once_because_the_next_of_that_name_is_not_ours()
    {
        var options = new ProxyOptions
        {
            NodeName = "a",
            ClusterCidr = s_pods,
            PodNetwork = false,
            CniConfigFolder = _disk.Path,
            CniStateFolder = _disk.Path,
        };
        var commands = new List<string>();
        var parts = new DisabledParts(
            options,
            (_, arguments, _, _) =>
            {
                commands.Add(string.Join(' ', arguments));
                return Task.FromResult<(string?, string)>((null, ""));
            },
            NullLogger.Instance
        );

        await parts.RemoveAsync(TestContext.Current.CancellationToken);
        await parts.RemoveAsync(TestContext.Current.CancellationToken);

        Assert.Single(commands, "link delete cni0");
        Assert.False(File.Exists(_disk[CniConfig.FileName]));
    }

    [Fact]
    public void The_detector_does_not_blame_a_pod_cidr_that_another_network_may_ignore()
    {
        var node = new Node
        {
            Metadata = new() { Name = "b" },
            Spec = new() { PodCIDR = "10.201.2.0/24" },
            Status = new() { Addresses = [new() { Type = "InternalIP", Address = "192.0.2.2" }] },
        };

        var peer = Assert.Single(Peer.Among([node], "a", s_pods, usesPodCidrs: false));

        Assert.Equal([IPNetwork.Parse("192.0.2.2/32")], peer.Networks);
    }

    [Fact]
    public async Task A_pod_behind_multus_is_guarded_and_restored_like_any_other()
    {
        const string Entry = """
            {"cniArgs":[["K8S_POD_UID","uid"]],
             "result":{"interfaces":[{"name":"cni0"},{"name":"veth1"}],"ips":[{"address":"10.201.0.5/24"}]}}
            """;
        var token = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync(_disk["multus-cni-network-1-eth0"], Entry, token);
        await File.WriteAllTextAsync(_disk["podman-2-eth0"], """{"result":{"interfaces":[{"name":"veth2"}]}}""", token);
        using var sandboxes = new Sandboxes(
            _disk.Path,
            (_, _, _, _) => Task.FromResult<(string?, string)>((null, "7: veth1@if2: <UP>")),
            () => { },
            NullLogger.Instance
        );

        Assert.Equal("veth1", Assert.Single(await sandboxes.ReadAsync(thorough: true, token)).Port);
        Assert.Equal("veth1", Assert.Single(PodAttachment.ReadAll(_disk.Path)).HostLink);
    }

    private static byte[] Own(int mtu) => CniConfig.Build(s_pods, "/leases", mtu);
}
