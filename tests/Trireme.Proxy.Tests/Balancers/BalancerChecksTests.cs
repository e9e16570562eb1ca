using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client.Events;
using Trireme.Proxy.Balancers;
using Trireme.TestKit;
using Trireme.TestKit.Network;
using static Trireme.Proxy.Tests.Services.ServiceMapTests;

namespace Trireme.Proxy.Tests.Balancers;

/// <summary>What a load balancer is told, in a network of the test's own.</summary>
public sealed class BalancerChecksTests : IEventRecorder, IAsyncDisposable
{
    private const int Port = 31000;

    private readonly NetworkNamespace _node = new();
    private readonly RunningInformers _copies = new();
    private readonly FakeTimeProvider _time = new();
    private readonly ConcurrentQueue<string> _events = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;
    private volatile bool _isServing = true;

    public BalancerChecksTests()
    {
        var options = new ProxyOptions { NodeName = "n1", ClusterCidr = IPNetwork.Parse("10.201.0.0/16"), BalancerHealthAddress = IPAddress.Loopback };
        var checks = new BalancerChecks(options, _copies.Factory, _copies.Slices, () => _isServing, this, _time, NullLogger.Instance);
        _running = _node.RunWithinAsync(() => checks.RunAsync(_stop.Token));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await _copies.DisposeAsync();
        _node.Dispose();
        _stop.Dispose();
    }

    void IEventRecorder.Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath) => _events.Enqueue(reason);

    [Fact]
    public async Task A_services_port_says_how_many_ready_endpoints_the_node_has()
    {
        using (var squatter = Open())
        {
            squatter.Bind(new IPEndPoint(IPAddress.Any, Port));
            squatter.Listen();
            await _copies.SeedAsync(Balanced());
            await UntilAsync(() => _events.Contains("FailedToStartServiceHealthcheck"), "the service is told that its port is taken");
        }

        await _copies.SeedAsync(Slice(Pod("10.201.1.5"), Pod("10.201.1.6"), Pod("10.201.1.7", ready: false), Pod("10.201.2.5", node: "n2")));
        await UntilAsync(() => Ask(Port, "/") is not null, "the port is open");
        var idlers = Enumerable.Range(0, HealthListener.MaxConnections + 1).Select(_ => Open()).ToList();
        idlers.ForEach(s => s.Connect(IPAddress.Loopback, Port));
        var answer = Ask(Port, "/healthz")!;
        Assert.True(idlers[0].Poll(Eventually.Limit, SelectMode.SelectRead), "the oldest of those who say nothing is sent away");
        idlers.ForEach(s => s.Dispose());

        Assert.StartsWith("HTTP/1.1 200 ", answer, StringComparison.Ordinal);
        Assert.Contains("X-Load-Balancing-Endpoint-Weight: 2\r\n", answer, StringComparison.Ordinal);
        Assert.EndsWith("""{"service":{"namespace":"default","name":"web"},"localEndpoints":2,"serviceProxyHealthy":true}""", answer, StringComparison.Ordinal);
        _isServing = false;
        Assert.Equal("503", StatusOf(Port, "/"));
        _isServing = true;
        await _copies.SeedAsync(Slice(Pod("10.201.1.5", ready: false, terminating: true), Pod("10.201.2.5", node: "n2")));
        Assert.Equal("503", StatusOf(Port, "/"));

        _copies.Api.Remove<Service>("default", "web");
        await UntilAsync(() => Ask(Port, "/") is null, "the port is closed");
    }

    [Fact]
    public async Task The_nodes_port_turns_balancers_away_from_a_node_that_is_about_to_go_and_tells_nothing_else()
    {
        await _copies.SeedAsync(new Node { Metadata = new ObjectMeta { Name = "n1" } });
        await UntilAsync(() => Ask(10256, "/") is not null, "the port is open");
        Assert.True(JsonElement.Parse(Ask(10256, "/healthz")!.Split("\r\n\r\n")[1]).GetProperty("nodeEligible").GetBoolean());
        Assert.Equal(("200", "404"), (StatusOf(10256, "/healthz"), StatusOf(10256, "/metrics")));

        await _copies.SeedAsync(new Node { Metadata = new ObjectMeta { Name = "n1" }, Spec = new NodeSpec { Taints = [new Taint { Key = "ToBeDeletedByClusterAutoscaler", Effect = "NoSchedule" }] } });

        Assert.Equal(("503", "200"), (StatusOf(10256, "/healthz"), StatusOf(10256, "/livez")));
    }

    private static Service Balanced()
    {
        var service = Web();
        (service.Spec!.Type, service.Spec.ExternalTrafficPolicy, service.Spec.HealthCheckNodePort, service.Spec.Ports![0].NodePort) = ("LoadBalancer", "Local", Port, 30080);
        return service;
    }

    private Socket Open() => _node.Within(() => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));

    private string? StatusOf(int port, string path) => Ask(port, path)?.Split(' ')[1];

    private string? Ask(int port, string path)
    {
        using var socket = Open();
        try
        {
            socket.Connect(IPAddress.Loopback, port);
            socket.Send(Encoding.ASCII.GetBytes($"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n"));
            using var reader = new StreamReader(new NetworkStream(socket));
            return reader.ReadToEnd() is { Length: > 0 } answer ? answer : null;
        }
        catch (Exception e) when (e is SocketException or IOException)
        {
            return null;
        }
    }

    private Task UntilAsync(Func<bool> condition, string what) => Eventually.HoldsAsync(
        () =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return condition();
        },
        what);
}
