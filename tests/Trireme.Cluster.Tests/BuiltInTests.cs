using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Reconciling;
using Trireme.Component.Reconciling;
using Trireme.Primitives;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests;

public sealed class BuiltInTests : IAsyncDisposable
{
    private const string KubeSystem = "kube-system";
    private const string NoNetwork =
        "container runtime network not ready: NetworkReady=false: cni plugin not initialized";

    private static readonly MachineConfig s_config = new() { Name = "a", AdvertiseAddress = IPAddress.Loopback };

    private readonly TestApi _api = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string Unmanaged => _api.Peek<Namespace>(null, KubeSystem)!.Metadata.Annotations![OptOut.ListAnnotation];

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    [Theory]
    [InlineData("traefik", "must be a list of")]
    [InlineData("pod-network", "disable network-policy too")]
    public void An_invalid_list_is_refused(string value, string reason) =>
        Assert.Contains(reason, Assert.Throws<ConfigurationException>(() => Disabling(value)).Message);

    [Fact]
    public void A_joining_machine_gets_the_list_and_older_switches_still_count()
    {
        var joined = s_config.WithClusterYaml(Disabling("load-balancer, service-proxy").ToClusterYaml());

        Assert.Equal(BuiltIn.ServiceProxy | BuiltIn.LoadBalancer, joined.Disabled);
        Assert.False(joined.RunsNodeLocalDns);
        Assert.NotEqual(Ports.ProxyHealthz, joined.ProxyHealthPort);
        Assert.True(joined.Runs(BuiltIn.Ingress));
        Assert.False((joined with { ServesIngress = false }).Runs(BuiltIn.Ingress));
    }

    [Theory]
    [InlineData("False", NoNetwork, true)]
    [InlineData("Unknown", NoNetwork, false)]
    [InlineData("False", NoNetwork + ", node is shutting down", false)]
    [InlineData("False", "container runtime not ready, " + NoNetwork, false)]
    public void A_node_is_up_if_it_lacks_nothing_but_a_network(string status, string message, bool isUp)
    {
        var node = new Node
        {
            Status = new()
            {
                Conditions =
                [
                    new()
                    {
                        Type = "Ready",
                        Status = status,
                        Message = message,
                    },
                ],
            },
        };

        Assert.Equal(isUp, node.IsReadyWithout(BuiltIn.PodNetwork));
        Assert.False(node.IsReadyWithout(BuiltIn.Dns));
    }

    [Fact]
    public async Task Objects_go_with_their_part_and_come_back()
    {
        await InstallAsync();
        _api.Seed(Front("open", null));
        _api.Seed(Front("restricted", ["192.0.2.0/24"]));

        await SyncAsync("dns,ingress");
        Assert.All(Objects(), Assert.Null);
        Assert.Null(_api.Peek<Service>(KubeSystem, "open"));
        Assert.NotNull(_api.Peek<Service>(KubeSystem, "restricted"));
        Assert.Contains("deployments/coredns", Unmanaged);

        await SyncAsync("");
        Assert.All(Objects(), Assert.NotNull);
        Assert.Empty(Unmanaged);

        object?[] Objects() =>
            [
                _api.Peek<Deployment>(KubeSystem, "coredns"),
                _api.Peek<Service>(KubeSystem, "kube-dns"),
                _api.Peek<ServiceAccount>(KubeSystem, "coredns"),
                _api.Peek<IngressClass>(null, DefaultIngress.Name),
            ];
    }

    [Fact]
    public async Task A_replacement_of_the_same_name_is_not_deleted_restarted_or_overwritten()
    {
        await InstallAsync();
        var theirs = _api.Peek<Deployment>(KubeSystem, "coredns")!;
        theirs.Spec!.Template!.Spec!.Containers![0].Image = "coredns:1";
        theirs = await _api.UpdateAsync(theirs, Token);

        await SyncAsync("dns");
        await ClusterDns.RenewAsync(_api, "next", Token);

        Assert.Equal(
            theirs.Metadata.ResourceVersion,
            _api.Peek<Deployment>(KubeSystem, "coredns")!.Metadata.ResourceVersion
        );
        Assert.NotNull(_api.Peek<Service>(KubeSystem, "kube-dns"));
        await Assert.ThrowsAsync<PhaseException>(() => new BuiltInObjects(_api).CheckEnablingAsync(BuiltIn.Dns, Token));
    }

    private static MachineConfig Disabling(string parts) => s_config.WithValues([new("disable", parts)]);

    private static Service Front(string name, List<string>? sources) =>
        new()
        {
            Metadata = new()
            {
                Namespace = KubeSystem,
                Name = name,
                Labels = new() { [WellKnownLabels.Ingress] = "true" },
            },
            Spec = new()
            {
                Type = "LoadBalancer",
                Ports = [new() { Port = 80 }],
                LoadBalancerSourceRanges = sources,
            },
        };

    private Task SyncAsync(string parts) => new BuiltInObjects(_api).SyncAsync(Disabling(parts), Token);

    private async Task InstallAsync()
    {
        await Task.WhenAll(ClusterDns.Manifests(s_config).Select(manifest => manifest.ApplyAsync(_api, Token)));
        await _api.CreateAsync(await DefaultIngress.MakeAsync(_api, Token), Token);
    }
}
