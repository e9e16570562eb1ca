using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using static Trireme.Proxy.Tests.Services.ServiceMapTests;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Component.Reachability;
using Trireme.Proxy.Resets;
using Trireme.Proxy.Services;
using Trireme.TestKit;

namespace Trireme.Proxy.Tests.Resets;

/// <summary>Whose connections are ended, on the API and a fake host.</summary>
public sealed class ConnectionResetterTests : IHostConnections, IAsyncDisposable
{
    private const string InPod = "10.201.2.5";
    private const string OnMachine = "10.99.1.2";

    private readonly RunningInformers _copies = new();
    private readonly FakeTimeProvider _time = new();
    private readonly ConcurrentQueue<TcpFlow> _reset = new();
    private readonly ConcurrentQueue<IPEndPoint> _asked = new();
    private readonly ConnectionResetter _resetter;
    private readonly ResetPolicy _policy;
    private IReadOnlyList<TcpFlow> _flows = [];
    private Knock _knock = Knock.Unanswered;
    private int _reads;

    public ConnectionResetterTests()
    {
        var api = Web();
        (api.Metadata.Name, api.Spec!.ClusterIP) = ("kubernetes", "10.96.0.1");
        var rules = ServiceMap.Build([Web(), api], [], "n1", Machines).Rules;
        var options = new ProxyOptions { NodeName = "n1", ClusterCidr = IPNetwork.Parse("10.201.0.0/16") };
        _policy = new ResetPolicy(options, _copies.Api, _copies.Factory, _copies.Switches, _copies, _time);
        _resetter = new ConnectionResetter(options, _copies.Slices, _copies.Factory.For<Node>(), () => rules, this, _policy, _time, NullLogger.Instance);
    }

    public ValueTask DisposeAsync() => _copies.DisposeAsync();

    [Theory]
    [InlineData(InPod, "left", "Unanswered", "soon")]
    [InlineData(OnMachine, "left", "Accepted", "never")] // a host-network pod, or a database outside
    [InlineData(OnMachine, "left", "Refused", "never")]
    [InlineData(InPod, "left", "Refused", "never")] // it finishes its work after a switch of the selector
    [InlineData(InPod, "left", "Accepted", "never")] // it has lost a label
    [InlineData(InPod, "silent", "Unanswered", "soon")]
    [InlineData(InPod, "silent", "Accepted", "never")] // only its kubelet is gone
    [InlineData(InPod, "silent", "Refused", "never")]
    [InlineData(InPod, "unready", "Unanswered", "never")]
    [InlineData(InPod, "terminating", "Unanswered", "never")]
    public async Task Connections_end_when_their_backend_will_not_answer(string backend, string state, string knock, string expected)
    {
        (_flows, _knock) = ([Flow("10.96.0.7:80", backend)], Enum.Parse<Knock>(knock));
        await _copies.SeedAsync(Node(state == "silent" ? "Unknown" : "False"));
        await _copies.SeedAsync(state == "left" ? Slice() : Slice(Pod(backend, ready: false, serving: false, terminating: state == "terminating", node: "n2")));

        Assert.False(await IsResetAfterAsync(TimeSpan.Zero));
        Assert.Equal(expected, await IsResetAfterAsync(ConnectionResetter.Grace) ? "soon" : await IsResetAfterAsync(ConnectionResetter.DrainTime) ? "late" : "never");
    }

    [Theory]
    [InlineData("Accepted", true)] // it hangs
    [InlineData("Refused", false)] // it is stopping
    public async Task Connections_to_a_removed_API_server_end_whatever_the_switch_says(string knock, bool isSoon)
    {
        (_flows, _knock) = ([Flow("10.96.0.1:80", OnMachine)], Enum.Parse<Knock>(knock));
        await _copies.TurnOffAsync(FailoverSwitch.ConnectionResets);

        Assert.False(await IsResetAfterAsync(TimeSpan.Zero));
        Assert.Equal(isSoon, await IsResetAfterAsync(ConnectionResetter.Grace));
        Assert.True(await IsResetAfterAsync(ConnectionResetter.DrainTime));
    }

    [Fact]
    public async Task A_deselected_pod_behind_a_network_policy_keeps_its_connections_until_its_node_dies()
    {
        _flows = [Flow("10.96.0.7:80", InPod)];
        await _copies.SeedAsync(Web());
        await _copies.SeedAsync(Node("True"));
        _copies.Api.Seed(new Pod
        {
            Metadata = new() { Namespace = "default", Name = "blue" },
            Spec = new() { NodeName = "n2", Containers = [new() { Name = "web", Image = "web" }] },
            Status = new() { Phase = "Running", PodIP = InPod },
        });
        await _copies.SeedAsync(Slice());
        await IsResetAfterAsync(TimeSpan.Zero);
        Assert.False(await IsResetAfterAsync(ConnectionResetter.DrainTime));
        _copies.Api.Intercept = call => call.Resource == "pods" ? new ApiUnavailableException("down") : null;
        Assert.False(await IsResetAfterAsync(ConnectionResetter.DrainTime));
        _copies.Api.Intercept = null;

        await _copies.SeedAsync(Node("Unknown"));

        Assert.True(await IsResetAfterAsync(ConnectionResetter.DrainTime));
        Assert.Equal("Service web ConnectionsReset: Node n1 reset 1 of its connections to dead backends", Assert.Single(_copies.Events));
    }

    [Fact]
    public async Task With_the_switch_off_no_connection_of_an_application_ends()
    {
        _flows = [Flow("10.96.0.7:80", InPod)];
        await _copies.TurnOffAsync(FailoverSwitch.ConnectionResets);
        var rules = ServiceMap.Build([Web()], [], "n1", Machines).Rules;
        var flows = new UnreachableFlows(() => rules, () => AddressVerdicts.Parse("10.201.2.0/24=Unreachable"), this, _policy, _time, NullLogger.Instance);

        Assert.False(await flows.SweepAsync(TestContext.Current.CancellationToken));
        await IsResetAfterAsync(TimeSpan.Zero);
        Assert.False(await IsResetAfterAsync(ConnectionResetter.DrainTime));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_silent_node_is_asked_at_its_kubelet_and_not_at_a_pod_that_a_policy_may_hide(bool hasLeft)
    {
        var node = Node("Unknown");
        node.Status!.Addresses = [new NodeAddress { Type = "Hostname", Address = "n2" }, new NodeAddress { Type = "InternalIP", Address = OnMachine }];
        _flows = [Flow("10.96.0.7:80", InPod)];
        await _copies.SeedAsync(node);
        await _copies.SeedAsync(hasLeft ? Slice() : Slice(Pod(InPod, node: "n2")));

        await IsResetAfterAsync(TimeSpan.Zero);
        await IsResetAfterAsync(ConnectionResetter.Grace);

        Assert.Equal(hasLeft ? $"{InPod}:8080" : $"{OnMachine}:{Ports.Kubelet}", Assert.Single(_asked).ToString());
    }

    [Fact]
    public async Task An_endpoint_that_comes_back_and_connections_through_others_are_left_alone()
    {
        _flows = [Flow("10.96.0.7:80", InPod), Flow("10.99.1.1:8080", OnMachine)];
        await _copies.SeedAsync(Slice());
        Assert.False(await IsResetAfterAsync(TimeSpan.Zero));

        await _copies.SeedAsync(Slice(Pod(InPod)));

        Assert.False(await IsResetAfterAsync(ConnectionResetter.DrainTime));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_change_wakes_it(bool ofNode)
    {
        _flows = [Flow("10.96.0.7:80", InPod)];
        await _copies.SeedAsync(Node("True"));
        await _copies.SeedAsync(Slice(Pod(InPod, node: "n2")));
        using var stop = new CancellationTokenSource();
        var running = _resetter.RunAsync(stop.Token);
        await Eventually.HoldsAsync(() => Volatile.Read(ref _reads) == 1, "it has looked once");

        await (ofNode ? _copies.SeedAsync(Node("Unknown")) : _copies.SeedAsync(Slice()));

        await Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                return !_reset.IsEmpty;
            },
            "the connection is ended");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }

    [Theory]
    [InlineData(Verdict.Unreachable, "10.201.1.5", true)]
    [InlineData(Verdict.Unreachable, InPod, false)] // the last endpoint
    [InlineData(Verdict.Recovering, "10.201.1.5", false)]
    public async Task A_verdict_ends_half_open_connections_first_and_established_ones_later(Verdict verdict, string inRules, bool areReset)
    {
        var established = Flow("10.96.0.7:80", InPod);
        var halfOpen = established with { IsEstablished = false };
        _flows = [established, halfOpen, Flow("10.99.1.1:8080", InPod)];
        var rules = ServiceMap.Build([Web()], [Slice(Pod(inRules))], "n1", Machines).Rules;
        var flows = new UnreachableFlows(() => rules, () => AddressVerdicts.Parse($"10.201.2.0/24={verdict}"), this, _policy, _time, NullLogger.Instance);

        Assert.Equal(areReset, await flows.SweepAsync(TestContext.Current.CancellationToken));
        Assert.Equal(areReset ? [halfOpen] : [], _reset.ToArray());

        _time.Advance(ConnectionResetter.Grace);
        Assert.False(await flows.SweepAsync(TestContext.Current.CancellationToken));
        Assert.Equal(areReset, _reset.Contains(established));
    }

    [Fact]
    public void Connections_are_listed_only_for_a_new_verdict_or_a_dead_backend_that_leaves_the_rules()
    {
        IReadOnlyList<ServicePortRule> rules = [];
        var verdicts = AddressVerdicts.None;
        var flows = new UnreachableFlows(() => rules, () => verdicts, this, _policy, _time, NullLogger.Instance);
        Assert.False(IsDueWith(InPod));

        verdicts = AddressVerdicts.Parse("10.201.2.0/24=Unreachable");
        Assert.Equal([true, false, true, false], [IsDueWith(InPod), IsDueWith(InPod), IsDueWith("10.201.1.5"), IsDueWith("10.201.1.6")]);

        bool IsDueWith(string backend)
        {
            rules = ServiceMap.Build([Web()], [Slice(Pod(backend))], "n1", Machines).Rules;
            return flows.MayHaveStrandedMore();
        }
    }

    Task<IReadOnlyList<TcpFlow>> IHostConnections.ReadAsync(CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _reads);
        return Task.FromResult(_flows);
    }

    Task<Knock> IHostConnections.KnockAsync(IPEndPoint backend, CancellationToken cancellationToken)
    {
        _asked.Enqueue(backend);
        return Task.FromResult(_knock);
    }

    Task<string?> IHostConnections.ResetAsync(IReadOnlyList<TcpFlow> flows, CancellationToken cancellationToken)
    {
        flows.ToList().ForEach(_reset.Enqueue);
        return Task.FromResult<string?>(null);
    }

    private static TcpFlow Flow(string destination, string backend) => new(IPEndPoint.Parse("10.201.1.9:40000"), IPEndPoint.Parse(destination), IPEndPoint.Parse(backend + ":8080"), true);

    private static Node Node(string ready) => new() { Metadata = new ObjectMeta { Name = "n2" }, Status = new NodeStatus { Conditions = [new NodeCondition { Type = "Ready", Status = ready }] } };

    private async Task<bool> IsResetAfterAsync(TimeSpan pause)
    {
        _time.Advance(pause);
        await _resetter.LookAsync(TestContext.Current.CancellationToken);
        return !_reset.IsEmpty;
    }
}
