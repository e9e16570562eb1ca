using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Reachability;
using Trireme.Proxy.Services;
using Trireme.Proxy.Tests.Services;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Proxy.Tests;

/// <summary>The proxy on the API and a fake host.</summary>
public sealed class ProxierTests : IEventRecorder, IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api = new();
    private readonly ConcurrentQueue<string> _events = new();
    private volatile AddressVerdicts _verdicts = AddressVerdicts.None;

    public ProxierTests()
    {
        _api.Seed(ServiceMapTests.Web());
        _api.Seed(ServiceMapTests.Slice(ServiceMapTests.Pod("10.201.1.5")));
        AddNode("n1", "10.201.1.0/24", "10.99.1.1");
        AddNode("n2", "10.201.2.0/24", "10.99.1.2");
        AddNode("n3", "10.201.3.0/24", "10.99.1.3");
    }

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        _directory.Dispose();
    }

    void IEventRecorder.Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath) =>
        _events.Enqueue($"{regarding.Metadata.Name}: {message}");

    [Fact]
    public async Task A_service_that_asks_for_what_another_has_is_told_once_and_stops_nobody()
    {
        var late = ServiceMapTests.Web();
        late.Metadata.Name = "late";
        late.Spec!.ClusterIP = "10.96.0.9";
        late.Spec.ExternalIPs = ["10.96.0.7"];
        _api.Seed(late);
        var host = new FakeHost();
        await using var proxy = Start(host);
        await UntilAsync(() => host.Scripts.Count == 1, "rules are in force");

        _api.Seed(ServiceMapTests.Slice(ServiceMapTests.Pod("10.201.1.6")));

        await UntilAsync(() => host.Scripts.Any(s => s.Contains("10.201.1.6", StringComparison.Ordinal)), "changes are applied");
        Assert.Equal("late: External address 10.96.0.7:80 is not served: it is in the service CIDR", Assert.Single(_events));
    }

    [Fact]
    public async Task A_route_that_the_kernel_refuses_keeps_neither_rules_nor_other_routes_back()
    {
        var host = new FakeHost { Unreachable = { "10.99.1.2" } };
        await using var proxy = Start(host);

        await UntilAsync(() => host.Scripts.Count == 1 && host.Routes.Count == 1, "rules and the other route are in force");
        await UntilAsync(() => proxy.NotReadyReason is null, "the proxy is ready");
        Assert.True(host.Routes.ContainsKey("10.201.3.0/24"));

        host.Unreachable.Clear();
        await UntilAsync(() => host.Routes.Count == 2, "the route is tried again");
    }

    [Fact]
    public async Task Routes_that_an_earlier_process_left_go()
    {
        var host = new FakeHost();
        await host.ApplyRoutesAsync("route replace 10.201.9.0/24 via 10.99.1.9 proto 84", TestContext.Current.CancellationToken);
        await using var proxy = Start(host);

        await UntilAsync(() => host.Routes.Count == 2 && !host.Routes.ContainsKey("10.201.9.0/24"), "only the routes of nodes are left");
    }

    [Fact]
    public async Task What_somebody_else_flushed_is_made_again()
    {
        var host = new FakeHost();
        await using var proxy = Start(host);
        await UntilAsync(() => host.Scripts.Count == 1 && host.Routes.Count == 2, "all is in force");

        host.Flush();

        await UntilAsync(() => host.Scripts.Count == 2 && host.Routes.Count == 2, "all is in force again");
        Assert.Contains("10.96.0.7", host.Scripts[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Settings_of_the_kernel_are_kept_also_while_the_api_is_away()
    {
        _api.Unreachable = true;
        var host = new FakeHost();
        await using var proxy = Start(host);
        await UntilAsync(() => proxy.HasRules == false, "it has looked, and found no rules");

        host.Forwards = false;

        await UntilAsync(() => host.Forwards, "they are set again");
    }

    [Fact]
    public async Task Rules_from_the_disk_are_made_again_when_they_are_flushed_while_the_api_is_away()
    {
        await File.WriteAllTextAsync(_directory["rules.nft"], "saved", TestContext.Current.CancellationToken);
        _api.Unreachable = true;
        var host = new FakeHost();
        await using var proxy = Start(host, state: _directory.Path);
        await UntilAsync(() => proxy.HasRules == true, "they are in force");

        host.Flush();

        await UntilAsync(() => host.Scripts is ["saved", "saved"], "they are in force again");
    }

    [Fact]
    public async Task Old_rules_count_for_load_balancers_while_the_kernel_refuses_new_ones_but_none_do_not()
    {
        var host = new FakeHost();
        await using var proxy = Start(host);
        await UntilAsync(() => proxy.HasRules == true, "all is in force");

        host.Refuses = true;
        _api.Seed(ServiceMapTests.Slice(ServiceMapTests.Pod("10.201.1.6")));
        await UntilAsync(() => host.Refused > 5, "it has tried for long");
        Assert.True(proxy.HasRules);

        host.Flush();
        await UntilAsync(() => proxy.HasRules == false, "they are missed");
        host.Refuses = false;
        await UntilAsync(() => proxy.HasRules == true, "they are back");
    }

    [Fact]
    public async Task A_disk_that_takes_nothing_does_not_end_the_proxy()
    {
        // Folders below a file cannot be made, as on a disk that is full or cannot be written.
        await File.WriteAllTextAsync(_directory["file"], "", TestContext.Current.CancellationToken);
        var host = new FakeHost();
        await using var proxy = Start(host, state: _directory["file/state"], cni: _directory["file/cni"]);
        await UntilAsync(() => proxy.NotReadyReason is null, "the proxy is ready");

        _api.Seed(ServiceMapTests.Slice(ServiceMapTests.Pod("10.201.1.6")));

        await UntilAsync(() => host.Scripts.Any(s => s.Contains("10.201.1.6", StringComparison.Ordinal)), "changes are applied");
    }

    [Fact]
    public async Task Half_a_saved_state_is_restored_while_the_api_is_away()
    {
        _api.Unreachable = true;
        Directory.CreateDirectory(_directory["state"]);
        await File.WriteAllTextAsync(_directory["state/rules.nft"], "rules of before", TestContext.Current.CancellationToken);
        var host = new FakeHost { Unreachable = { "10.99.1.2" } };
        await using var proxy = Start(host, state: _directory["state"]);

        await UntilAsync(() => host.Scripts.SequenceEqual(["rules of before"]), "the rules are restored");
    }

    [Fact]
    public async Task A_restart_of_the_proxy_keeps_the_table()
    {
        Directory.CreateDirectory(_directory["state"]);
        await File.WriteAllTextAsync(_directory["state/rules.nft"], "rules of before", TestContext.Current.CancellationToken);
        var host = new FakeHost { Definitions = ["translate", "services", "svc-gone", "aff-gone"] };
        await using var proxy = Start(host, state: _directory["state"]);

        await UntilAsync(() => host.Scripts.Count == 1, "rules are applied once");
        Assert.DoesNotContain("delete table", host.Scripts[0], StringComparison.Ordinal);
        Assert.Contains("delete chain ip trireme-proxy svc-gone", host.Scripts[0], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Flows_to_backends_that_went_while_no_proxy_ran_are_forgotten()
    {
        var udp = ServiceMapTests.Web();
        udp.Spec!.Ports![0].Protocol = "UDP";
        _api.Seed(udp);
        var slice = ServiceMapTests.Slice(ServiceMapTests.Pod("10.201.1.5"));
        slice.Ports![0].Protocol = "UDP";
        _api.Seed(slice);
        var gone = Flow("10.201.1.4");
        var host = new FakeHost { Flows = [gone, Flow("10.201.1.5")] };
        await using var proxy = Start(host);

        await UntilAsync(() => host.Forgotten.SequenceEqual([gone]), "the flow is forgotten");
    }

    [Fact]
    public async Task Verdicts_change_the_rules_also_after_a_restart_without_the_api()
    {
        _api.Seed(ServiceMapTests.Slice(ServiceMapTests.Pod("10.201.2.5"), ServiceMapTests.Pod("10.201.3.5")));
        _verdicts = AddressVerdicts.Parse("10.201.2.0/24=Unreachable");
        var host = new FakeHost();
        await using (Start(host, state: _directory.Path))
        {
            await UntilAsync(() => Uses("10.201.3.5") && !Uses("10.201.2.5") && File.Exists(_directory["rule-inputs.json"]), "n2 is avoided");
        }

        _api.Unreachable = true;
        await using var proxy = Start(host, state: _directory.Path);
        _verdicts = AddressVerdicts.Parse("10.201.3.0/24=Unreachable");
        await UntilAsync(() => Uses("10.201.2.5") && !Uses("10.201.3.5"), "n3 is avoided instead");

        _verdicts = AddressVerdicts.None;
        await UntilAsync(() => Uses("10.201.2.5") && Uses("10.201.3.5"), "both are used");
        Assert.NotNull(proxy.NotReadyReason);

        bool Uses(string address) => host.Scripts is [.., var last] && last.Contains(address, StringComparison.Ordinal);
    }

    private static UdpFlow Flow(string backend) => new(IPAddress.Parse("10.96.0.7"), 80, IPAddress.Parse(backend), 8080, IsUnreplied: false);

    private void AddNode(string name, string range, string address) => _api.Seed(new Node
    {
        Metadata = new ObjectMeta { Name = name },
        Spec = new NodeSpec { PodCIDR = range },
        Status = new NodeStatus { Addresses = [new NodeAddress { Type = "InternalIP", Address = address }] },
    });

    private RunningProxy Start(FakeHost host, string? state = null, string? cni = null)
    {
        var options = new ProxyOptions { NodeName = "n1", ClusterCidr = IPNetwork.Parse("10.201.0.0/16"), StateFolder = state, CniConfigFolder = cni };
        return new RunningProxy(options, new InformerFactory(_api, NullLoggerFactory.Instance, _time), host, this, _time, () => _verdicts);
    }

    private Task UntilAsync(Func<bool> condition, string what) => Eventually.HoldsAsync(
        () =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return condition();
        },
        what);

    private sealed class RunningProxy : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly Proxier _proxier;
        private readonly Task _running;

        public RunningProxy(ProxyOptions options, InformerFactory informers, FakeHost host, IEventRecorder events, FakeTimeProvider time, Func<AddressVerdicts> verdicts)
        {
            _proxier = new Proxier(options, informers, host, events, time, NullLogger<Proxier>.Instance) { Verdicts = verdicts };
            _running = Task.WhenAll(informers.RunAsync(_stop.Token), _proxier.RunAsync(_stop.Token));
        }

        public string? NotReadyReason => _running.IsFaulted ? _running.Exception.ToString() : _proxier.NotReadyReason;

        public bool? HasRules => _proxier.HasRules;

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            try
            {
                await _running;
            }
            catch (OperationCanceledException)
            {
                // Stopped.
            }

            _stop.Dispose();
        }
    }
}
