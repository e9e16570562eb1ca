using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Kubelet.Shutdown;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Shutdown;

/// <summary>A node on a machine that goes down, over a real message bus.</summary>
public sealed class ShutdownWatchTests : IEventRecorder, IAsyncLifetime
{
    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly List<string> _log = [];
    private readonly NodeShutdown _shutdown;
    private bool _podsEnd = true;
    private FakeLogind? _logind;
    private Task _running = Task.CompletedTask;

    public ShutdownWatchTests() => _shutdown = new NodeShutdown(
        new KubeletOptions { NodeName = "node-1", ShutdownGracePeriods = ShutdownGrace.Of(TimeSpan.FromSeconds(30), TimeSpan.FromSeconds(10)) },
        () => [Pod("critical", 2_000_000_000), Pod("quick", 0, grace: 5), Pod("slow", 1000, grace: 600), Pod("static", 0, isStatic: true)],
        (pod, grace, reason) => Say($"{pod.Name()} {grace.TotalSeconds} {reason.Reason}"),
        pod => Say($"{pod.Name()} starts anew"),
        _ => _podsEnd,
        this,
        _time,
        NullLogger<NodeShutdown>.Instance);

    private string Socket => _directory["bus"];

    private FakeLogind Logind => _logind!;

    public async ValueTask InitializeAsync()
    {
        _logind = await FakeLogind.StartAsync(Socket, _directory["logind"]);
        _running = new ShutdownWatch("unix:path=" + Socket, _directory["logind"], _shutdown, _time, NullLogger<ShutdownWatch>.Instance).RunAsync(_stop.Token);
        await UntilAsync(() => Logind.Delays == 1, "logind was asked to wait");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        await Logind.DisposeAsync();
        _stop.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task Pods_end_in_order_and_then_the_machine_may_go()
    {
        Assert.Equal(TimeSpan.FromSeconds(30), Logind.Longest);
        Assert.Null(_shutdown.Problem);

        Logind.Announce(true);
        await Logind.UntilReleasedAsync();

        Assert.Equal(["quick 5 Terminated", "slow 20 Terminated", "static 20 Terminated", "critical 10 Terminated"], Said);
        Assert.Equal("node is shutting down", _shutdown.Problem);
        Assert.Equal("NodeShutdown", _shutdown.Refusal?.Reason);
    }

    // https://github.com/kubernetes/kubernetes/issues/102818
    [Fact]
    public void The_delay_overrides_that_of_unattended_upgrades()
    {
        var name = Path.GetFileName(Assert.Single(Directory.GetFiles(_directory["logind"])));

        Assert.True(string.CompareOrdinal(name, "unattended-upgrades-logind-maxdelay.conf") > 0, name);
        Assert.Equal(Logind.Longest, _shutdown.Granted);
    }

    [Fact]
    public async Task A_shutdown_that_is_called_off_leaves_who_was_not_told_yet_and_restarts_static_pods()
    {
        _podsEnd = false;
        Logind.Announce(true);
        await Eventually.HoldsAsync(() => Said.Count == 3, "the first pods are told to end");

        Logind.Announce(false);

        await UntilAsync(() => Logind.Delays == 2, "logind was asked again");
        Assert.Null(_shutdown.Problem);
        Assert.Null(_shutdown.Refusal);
        Assert.Equal("static starts anew", Said[^1]);
        Assert.DoesNotContain(Said, s => s.StartsWith("critical", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_logind_that_comes_back_without_a_shutdown_ends_it()
    {
        Logind.Announce(true);
        await Logind.UntilReleasedAsync();
        await Logind.DisposeAsync();
        _logind = await FakeLogind.StartAsync(Socket, _directory["logind"]);

        await UntilAsync(() => _shutdown.Problem is null, "the node is ready again");
    }

    [Fact]
    public async Task A_logind_that_comes_back_with_the_shutdown_ends_no_pod_twice()
    {
        Logind.Announce(true);
        await Logind.UntilReleasedAsync();
        await Logind.DisposeAsync();
        _logind = await FakeLogind.StartAsync(Socket, _directory["logind"], preparing: true);
        Logind.Announce(false);

        await UntilAsync(() => _shutdown.Problem is null, "the node is ready again");
        Assert.Equal(4, Said.Count(s => s.EndsWith("Terminated", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task A_machine_that_lives_on_without_a_logind_does_not_stay_unready()
    {
        Logind.Announce(true);
        await Logind.UntilReleasedAsync();
        await Logind.DisposeAsync();
        Assert.NotNull(_shutdown.Problem);

        await UntilAsync(() => _shutdown.Problem is null, "the node is ready again");
        _logind = await FakeLogind.StartAsync(Socket, _directory["logind"]);
    }

    void IEventRecorder.Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath)
    {
    }

    private IReadOnlyList<string> Said
    {
        get
        {
            lock (_log)
            {
                return [.. _log];
            }
        }
    }

    private static Pod Pod(string name, int priority, long grace = 30, bool isStatic = false)
    {
        var pod = Pods.Make("main");
        pod.Metadata.Name = name;
        (pod.Spec!.Priority, pod.Spec.TerminationGracePeriodSeconds) = (priority, grace);
        pod.Metadata.Annotations = isStatic ? new() { [PodExtensions.ConfigSourceAnnotation] = "file" } : null;
        return pod;
    }

    private void Say(string what)
    {
        lock (_log)
        {
            _log.Add(what);
        }
    }

    private Task UntilAsync(Func<bool> condition, string what) => Eventually.HoldsAsync(
        () =>
        {
            _time.Advance(TimeSpan.FromMilliseconds(500));
            return condition();
        },
        what);
}
