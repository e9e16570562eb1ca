using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Proxy.LoadBalancing;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests.LoadBalancing;

/// <summary>Two machines and a client on a bridge of the real kernel, whose table of neighbours says who answers.</summary>
public sealed class SpeakerTests : IEventRecorder, IAsyncDisposable
{
    private static readonly string[] s_addresses = ["192.0.2.10", "2001:db8::10"];

    private readonly NetworkNamespace _client = new();
    private readonly NetworkNamespace[] _machines = [new(), new()];
    private readonly TempDirectory _directory = new();
    private readonly TestApi _api = new();
    private readonly ConcurrentQueue<string> _events = new();
    private readonly bool?[] _ingress = [true, true];
    private readonly bool?[] _hasRules = [true, true];
    private readonly bool[] _forwards = [true, true];
    private readonly (CancellationTokenSource Stop, Task Running)?[] _speakers = new (CancellationTokenSource, Task)?[2];

    public SpeakerTests()
    {
        _client.Ip("link add eth0 type bridge");
        Configure(_client, 9);
        for (var n = 0; n < 2; n++)
        {
            _client.Ip($"link add port{n} up master eth0 type veth peer name eth0 address {HardwareOf(n)} netns {_machines[n].Name}");
            Configure(_machines[n], n + 1);
            _api.Seed(new Node { Metadata = new ObjectMeta { Name = $"n{n}" }, Status = new NodeStatus { Conditions = [new NodeCondition { Type = "Ready", Status = "True" }] } });
        }

        _api.Seed(new Service
        {
            Metadata = new ObjectMeta { Namespace = "default", Name = "web", Labels = new() { [WellKnownLabels.Ingress] = "true" } },
            Spec = new ServiceSpec { Type = "LoadBalancer", ExternalTrafficPolicy = "Local", Ports = [new ServicePort { Port = 80 }] },
            Status = new ServiceStatus
            {
                LoadBalancer = new LoadBalancerStatus { Ingress = [.. s_addresses.Append("198.51.100.10").Select(a => new LoadBalancerIngress { Ip = a })] },
                Conditions = [new Condition { Type = LoadBalancers.Assigned, Status = "True", Reason = LoadBalancers.FromPool }],
            },
        });

        static void Configure(NetworkNamespace machine, int number)
        {
            machine.Ip($"addr add 192.0.2.{number}/24 dev eth0");
            machine.Ip($"addr add 2001:db8::{number}/64 dev eth0 nodad");
            machine.Ip("link set eth0 up");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(StopAsync(0), StopAsync(1));
        await _api.DisposeAsync();
        Array.ForEach([_client, .. _machines], n => n.Dispose());
        _directory.Dispose();
    }

    void IEventRecorder.Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath) => _events.Enqueue(message);

    [Fact]
    public async Task Neighbours_and_routers_are_led_to_a_machine_that_can_serve_also_while_no_API_server_answers()
    {
        Serve(1);
        Start(0);
        Start(1);
        await LeadToAsync(1);
        await OffersAsync(0, 3);
        await Eventually.HoldsAsync(() => _events.Contains("Node n1 is announcing 2001:db8::10"), "the Service is told who holds");
        Assert.Contains(_events, e => e.StartsWith("198.51.100.10 is not in a subnet of node n1", StringComparison.Ordinal));

        // From here on the client does not ask: it is told.
        Serve(0, 1);
        await OffersAsync(3, 3);
        _ingress[1] = null;
        await LeadToAsync(0, asks: false);
        await OffersAsync(3, 0);

        _api.Unreachable = true;
        _ingress[1] = true;
        await StopAsync(1);
        Start(1);
        await StopAsync(0);
        await LeadToAsync(1, asks: false);

        _api.Unreachable = false;
        _api.Remove<Service>("default", "web");
        await Eventually.HoldsAsync(() => Offered(1) == 0, "the routes are gone");
        await Eventually.HoldsAsync(() => _machines[1].Inside("nft", "list tables").Succeeded().Length == 0, "the rules are gone");
    }

    [Fact]
    public async Task A_machine_without_rules_or_with_the_label_that_excludes_it_draws_nobody()
    {
        Serve(0, 1);
        _hasRules[0] = false;
        Start(0);
        Start(1);
        await LeadToAsync(1);
        await OffersAsync(0, 3);

        (_hasRules[0], _hasRules[1]) = (true, false);
        await LeadToAsync(0, asks: false);
        await OffersAsync(3, 0);

        _hasRules[1] = true;
        await OffersAsync(3, 3);
        var node = _api.Peek<Node>(null, "n0")!;
        node.Metadata.Labels = new() { ["node.kubernetes.io/exclude-from-external-load-balancers"] = "" };
        _api.Seed(node);
        await LeadToAsync(1, asks: false);
        await OffersAsync(0, 3);
    }

    [Fact]
    public async Task A_machine_that_does_not_forward_keeps_only_the_routes_of_its_ingress()
    {
        Serve(0, 1);
        _forwards[0] = false;
        Start(0);
        Start(1);
        await OffersAsync(3, 3);

        var service = _api.Peek<Service>("default", "web")!;
        service.Metadata.Labels = null;
        _api.Seed(service);
        await OffersAsync(0, 3);

        _forwards[0] = true;
        await OffersAsync(3, 3);
    }

    [Fact]
    public async Task A_restart_keeps_addresses_and_routes()
    {
        Serve(0);
        Start(0);
        await Eventually.HoldsAsync(() => s_addresses.All(a => _events.Contains($"Node n0 is announcing {a}")), "it holds both");
        await OffersAsync(3, 0);
        await StopAsync(0);
        _client.Ip("neigh flush dev eth0");

        // Its clock stands still, so it cannot have taken them after a silence.
        (_api.Unreachable, _hasRules[0]) = (true, null);
        Start(0, new FakeTimeProvider(File.GetLastWriteTimeUtc(_directory["n0/load-balancer-held"])));

        await LeadToAsync(0);
        Assert.Equal(3, Offered(0));
    }

    [Fact]
    public async Task Routes_that_a_killed_process_had_not_noted_go()
    {
        _api.Remove<Service>("default", "web");
        Array.ForEach(s_addresses, address => _machines[0].Ip($"route add unreachable {address} table {LoadBalancers.RouteTable}"));
        await OffersAsync(2, 0);

        Start(0);

        await OffersAsync(0, 0);
    }

    private static string HardwareOf(int machine) => $"02:00:00:00:00:0{machine + 1}";

    private void Serve(params int[] machines)
    {
        foreach (var (family, prefix) in new[] { ("IPv4", "192.0.2."), ("IPv6", "2001:db8::") })
        {
            _api.Seed(new EndpointSlice
            {
                Metadata = new ObjectMeta { Namespace = "default", Name = family.ToLowerInvariant(), Labels = new() { [WellKnownLabels.ServiceName] = "web" } },
                AddressType = family,
                Endpoints = [.. machines.Select(n => new Endpoint { Addresses = [$"{prefix}{n + 1}"], NodeName = $"n{n}" })],
            });
        }
    }

    private void Start(int machine, TimeProvider? time = null)
    {
        var options = new ProxyOptions { NodeName = $"n{machine}", ClusterCidr = IPNetwork.Parse("10.201.0.0/16"), StateFolder = Path.Combine(_directory.Path, $"n{machine}") };
        var informers = new InformerFactory(_api, NullLoggerFactory.Instance, TimeProvider.System);
        var host = new HostTools(NullLogger<HostTools>.Instance) { Families = [AddressFamily.InterNetwork, AddressFamily.InterNetworkV6] };
        var speaker = new Speaker(options, informers, host, () => _hasRules[machine], _ => Task.FromResult(_ingress[machine]), this, time ?? TimeProvider.System, NullLogger<Speaker>.Instance)
        {
            Forwards = () => _forwards[machine],
        };
        var stop = new CancellationTokenSource();
        _speakers[machine] = (stop, Component.Lifetime.Loops.RunTogetherAsync(stop.Token, informers.RunAsync, token => _machines[machine].RunWithinAsync(() => speaker.RunAsync(token))));
    }

    private async Task StopAsync(int machine)
    {
        if (_speakers[machine] is var (stop, running))
        {
            _speakers[machine] = null;
            await stop.CancelAsync();
            await running;
            stop.Dispose();
        }
    }

    private int Offered(int machine) => _machines[machine].Inside("ip", "route show table all").Succeeded().Split('\n').Count(l => l.Contains("table " + LoadBalancers.RouteTable, StringComparison.Ordinal));

    private Task OffersAsync(int first, int second) => Eventually.HoldsAsync(() => (Offered(0), Offered(1)) == (first, second), $"routers are offered {first} and {second} addresses");

    private async Task LeadToAsync(int machine, bool asks = true)
    {
        foreach (var address in s_addresses.Select(IPAddress.Parse))
        {
            using var socket = _client.Within(() => new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp));
            await Eventually.HoldsAsync(
                () =>
                {
                    _ = asks ? socket.SendTo([0], new IPEndPoint(address, 9)) : 0;
                    return _client.Inside("ip", $"neigh show {address}").Succeeded().Contains(HardwareOf(machine), StringComparison.Ordinal);
                },
                $"{address} is at machine {machine}");
        }
    }
}
