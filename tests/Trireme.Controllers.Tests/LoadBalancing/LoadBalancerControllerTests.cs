using System.Net;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Controllers.LoadBalancing;

namespace Trireme.Controllers.Tests.LoadBalancing;

public sealed class LoadBalancerControllerTests : IAsyncDisposable
{
    private readonly ControllerHarness _harness = new(new ControllerManagerOptions { VirtualIP = IPAddress.Parse("192.0.2.100") });
    private int _made;

    public LoadBalancerControllerTests()
    {
        _harness.Add(c => new LoadBalancerController(c));
        AddNode(1);
        AddNode(2);
    }

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Fact]
    public async Task Each_address_of_a_pool_belongs_to_one_service_and_passes_on_when_that_is_done_with_it()
    {
        Set("192.0.2.2-192.0.2.5, 192.0.2.100");
        Add("foreign", s => s.Status = new ServiceStatus { LoadBalancer = new LoadBalancerStatus { Ingress = [new LoadBalancerIngress { Ip = "192.0.2.5" }] } });
        Add("classed", s => s.Spec!.LoadBalancerClass = "example.com/other");
        Add("first");
        Add("choosy", s => s.Spec!.LoadBalancerIP = "192.0.2.3");
        Add("late");
        Add("envious", s => s.Spec!.LoadBalancerIP = "192.0.2.3");
        Add("outside", s => s.Spec!.LoadBalancerIP = "192.0.2.77");
        await _harness.StartAsync();

        await AreAsync(
            "foreign 192.0.2.5", "classed", "first FromPool 192.0.2.4", "choosy FromPool 192.0.2.3", "late PoolExhausted", "envious AddressUnavailable", "outside AddressUnavailable");
        await _harness.UntilAsync(() => _harness.Events.All.Contains(("envious", "Warning", "AddressUnavailable", $"loadBalancerIP 192.0.2.3 is in use by service {Objects.Ns}/choosy")));

        await _harness.ChangeAsync<Service>("first", s => s.Spec!.Type = "NodePort");
        _harness.Api.Remove<Service>(Objects.Ns, "choosy");
        await AreAsync("first", "late FromPool 192.0.2.4", "envious FromPool 192.0.2.3");

        Set("none");
        await AreAsync("foreign 192.0.2.5", "late", "envious", "outside");
    }

    [Fact]
    public async Task The_annotations_of_MetalLB_and_kube_vip_apply_once_the_cluster_opts_in()
    {
        Set("192.0.2.10-192.0.2.19");
        Annotated("tcp", "TCP", ("metallb.io/loadBalancerIPs", "192.0.2.15"), ("metallb.io/allow-shared-ip", "dns"));
        await _harness.StartAsync();
        await AreAsync("tcp FromPool 192.0.2.10");

        var settings = _harness.Api.Peek<ConfigMap>("kube-system", LoadBalancers.Settings)!;
        settings.Data![BalancerAnnotations.SwitchKey] = "true";
        _harness.Api.Seed(settings);
        await AreAsync("tcp FromPool 192.0.2.15");
        Annotated("udp", "UDP", ("metallb.universe.tf/allow-shared-ip", "dns"));
        Annotated("same-port", "TCP", ("metallb.universe.tf/loadBalancerIPs", "192.0.2.15"), ("metallb.io/allow-shared-ip", "dns"));
        Annotated("no-key", "SCTP", ("metallb.io/loadBalancerIPs", "192.0.2.15"));
        Annotated("vip", "TCP", ("kube-vip.io/loadbalancerIPs", "192.0.2.17"));
        Annotated("vip-udp", "UDP", ("kube-vip.io/loadbalancerIPs", "192.0.2.17"));
        Annotated("typo", "TCP", ("metallb.io/loadBalancerIPs", "192.0.2"));

        await AreAsync(
            "udp FromPool 192.0.2.15", "same-port AddressUnavailable", "no-key AddressUnavailable", "vip FromPool 192.0.2.17", "vip-udp FromPool 192.0.2.17", "typo AddressUnavailable");
        await _harness.UntilAsync(() => _harness.Events.All.Any(e => e.Message.EndsWith("cannot be shared: both have port 53/TCP", StringComparison.Ordinal)));
        await _harness.ChangeAsync<Service>("vip", s => s.Spec!.Ports![0].Protocol = "UDP");
        await AreAsync("vip AddressUnavailable", "vip-udp FromPool 192.0.2.17");

        void Annotated(string name, string protocol, params (string Key, string Value)[] annotations) => Add(name, s =>
            (s.Metadata.Annotations, s.Spec!.Ports) = (annotations.ToDictionary(), [new ServicePort { Port = 53, Protocol = protocol }]));
    }

    [Fact]
    public async Task A_class_with_its_own_address_never_gets_those_of_the_machines()
    {
        Set("machines");
        Add("internal", s => s.Metadata.Labels = new() { [Api.Routes.IngressClassSettings.ServiceLabel] = "true" });
        await _harness.StartAsync();

        await AreAsync("internal AddressUnavailable");
    }

    [Fact]
    public async Task Wrong_settings_take_nothing_away_and_say_what_is_wrong()
    {
        Set("192.0.2.16/30");
        Add("web");
        await _harness.StartAsync();
        await AreAsync("web FromPool 192.0.2.17");

        foreach (var (text, complaint) in new[] { ("192.0.2.9-192.0.2.1", "not an IP address"), ("10.96.5.0/24", "overlaps with the pod or service CIDR 10.96.0.0/16"), ("127.0.0.1", "not routable") })
        {
            Set(text);
            await _harness.UntilEventAsync(e => e.Reason == "InvalidPool" && e.Message.Contains(complaint, StringComparison.Ordinal), because: text);
            Assert.Equal("web FromPool 192.0.2.17", Describe("web"));
        }

        Set("192.0.2.40");
        await AreAsync("web FromPool 192.0.2.40");
    }

    [Fact]
    public async Task An_address_that_a_service_cannot_be_made_to_give_up_goes_to_no_other_and_the_rest_go_on()
    {
        Set("192.0.2.10-192.0.2.12");
        Add("stuck");
        await _harness.StartAsync();
        await AreAsync("stuck FromPool 192.0.2.10");

        _harness.Api.Intercept = call => call is { Key.Name: "stuck", Subresource: "status" } ? new ApiException(HttpStatusCode.Forbidden, new Status { Message = "a webhook says no" }) : null;
        await _harness.EndTermAsync();
        await _harness.ChangeAsync<Service>("stuck", s => s.Spec!.LoadBalancerIP = "192.0.2.12");
        Add("heir");
        Add("other");
        _harness.StartTerm();
        await AreAsync("stuck FromPool 192.0.2.10", "heir", "other FromPool 192.0.2.11");

        _harness.Api.Intercept = null;
        await AreAsync("stuck FromPool 192.0.2.12", "heir FromPool 192.0.2.10");
    }

    [Fact]
    public async Task Two_may_swap_their_addresses_a_node_takes_none_away_and_another_load_balancer_is_not_fought()
    {
        Set("192.0.2.10-192.0.2.12");
        Add("a");
        Add("b");
        await _harness.StartAsync();
        await AreAsync("a FromPool 192.0.2.10", "b FromPool 192.0.2.11");

        await _harness.EndTermAsync();
        await _harness.ChangeAsync<Service>("a", s => s.Spec!.LoadBalancerIP = "192.0.2.11");
        await _harness.ChangeAsync<Service>("b", s => s.Spec!.LoadBalancerIP = "192.0.2.10");
        _harness.StartTerm();
        await AreAsync("a FromPool 192.0.2.11", "b FromPool 192.0.2.10");

        AddNode(11);
        await _harness.UntilAsync(() => _harness.Informers.For<Node>().Indexer.Get(null, "n11") is not null);
        await _harness.ChangeAsync<Service>("b", s => s.Status!.LoadBalancer!.Ingress![0].Ip = "203.0.113.1", status: true);
        await AreAsync("b 203.0.113.1", "a FromPool 192.0.2.11");
    }

    [Fact]
    public async Task An_address_that_another_controller_removes_returns_to_the_same_service_with_a_warning()
    {
        Set("192.0.2.10-192.0.2.12");
        Add("gone");
        Add("web");
        await _harness.StartAsync();
        await AreAsync("gone FromPool 192.0.2.10", "web FromPool 192.0.2.11");

        await _harness.EndTermAsync();
        _harness.Api.Remove<Service>(Objects.Ns, "gone");
        await EraseAsync();
        _harness.StartTerm();

        await AreAsync("web FromPool 192.0.2.11");
        await _harness.UntilEventAsync(e => e is { Object: "web", Type: "Warning", Reason: "AddressRemoved" });

        Task EraseAsync() =>
            _harness.ChangeAsync<Service>("web", s => s.Status!.LoadBalancer = new LoadBalancerStatus(), status: true);
    }

    [Fact]
    public async Task Without_a_pool_services_share_the_machines_port_by_port()
    {
        Set("machines");
        Add("web");
        Add("twin");
        Add("local", s => (s.Spec!.ExternalTrafficPolicy, s.Spec.Ports![0].Port) = ("Local", 81));
        await _harness.StartAsync();
        await AreAsync("web OfMachines 192.0.2.100 192.0.2.1 192.0.2.2", "twin PortTaken", "local NoMachines");

        _harness.Api.Seed(new EndpointSlice
        {
            Metadata = new ObjectMeta { Namespace = Objects.Ns, Name = "local", Labels = new() { [WellKnownLabels.ServiceName] = "local" } },
            AddressType = "IPv4",
            Endpoints = [new Endpoint { Addresses = ["10.201.2.5"], NodeName = "n2" }],
        });
        await AreAsync("local OfMachines 192.0.2.2");

        // An older one asks in vain, as does one who wants the way to the machines.
        Add("ssh", s => s.Spec!.Ports![0].Port = 22);
        await _harness.ChangeAsync<Service>("web", s => s.Spec!.Ports![0].Port = 81);
        await AreAsync("web PortTaken", "local OfMachines 192.0.2.2", "ssh PortTaken");

        AddNode(1, ready: "Unknown");
        await AreAsync("twin OfMachines 192.0.2.100 192.0.2.2");
    }

    [Fact]
    public void A_service_of_two_families_gets_an_address_of_each_from_however_large_a_network()
    {
        var service = Objects.Service();
        (service.Spec!.Type, service.Spec.IpFamilies) = ("LoadBalancer", ["IPv6", "IPv4"]);

        Assert.Equal(["2001:db8::1", "198.51.100.1"], Granted("198.51.100.0/24\n2001:db8::/32").Addresses.Select(a => $"{a}"));
        Assert.Equal("The pool has no free IPv6 address", Granted("198.51.100.0/24").Trouble);

        Grant Granted(string pool) => Assert.Single(new AddressPlan(AddressPool.Parse(pool), [], null, _ => new HashSet<string>()).For([service]));
    }

    private void Set(string addresses) => _harness.Api.Seed(
        new ConfigMap { Metadata = new ObjectMeta { Namespace = "kube-system", Name = LoadBalancers.Settings }, Data = new() { [LoadBalancers.AddressesKey] = addresses } });

    private void AddNode(int number, string ready = "True")
    {
        var node = Objects.Node($"n{number}", ready);
        node.Status!.Addresses = [new NodeAddress { Type = "InternalIP", Address = $"192.0.2.{number}" }];
        _harness.Api.Seed(node);
    }

    private void Add(string name, Action<Service>? change = null)
    {
        var service = Objects.Service(name);
        (service.Spec!.Type, service.Spec.ClusterIP) = ("LoadBalancer", $"10.96.0.{20 + _made++}");
        change?.Invoke(service);
        _harness.Time.Advance(TimeSpan.FromSeconds(1));
        _harness.Api.Seed(service);
    }

    private string Describe(string name) => _harness.Api.Peek<Service>(Objects.Ns, name) is { } service
        ? string.Join(' ', new object?[] { name, service.Assignment()?.Reason }.Concat(service.BalancerAddresses()).OfType<object>())
        : "";

    private async Task AreAsync(params string[] services)
    {
        foreach (var wanted in services)
        {
            await _harness.UntilAsync(() => Describe(wanted.Split(' ')[0]) == wanted, because: wanted);
        }
    }
}
