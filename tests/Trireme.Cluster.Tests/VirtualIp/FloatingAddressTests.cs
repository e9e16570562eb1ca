using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.VirtualIp;
using Trireme.Primitives.Processes;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.VirtualIp;

public sealed class FloatingAddressTests : IAsyncDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<string> _runs = new();
    private readonly List<Task> _running = [];

    private FloatingRecord Record =>
        FloatingRecord.Of(_api.Peek<ConfigMap>(FloatingRecord.Namespace, FloatingRecord.Name));

    [Fact]
    public async Task A_server_without_a_quorum_does_not_run_the_program()
    {
        _api.Unreachable = true;
        Start(1);
        var end = _time.GetUtcNow().AddSeconds(20);
        await UntilAsync(() => _time.GetUtcNow() > end);
        Assert.Empty(_runs);

        _api.Unreachable = false;
        await UntilAsync(() => Record is { Server: "s1", Holder: not null });
        Assert.Contains("s1", _runs);
    }

    [Fact]
    public async Task A_server_whose_program_fails_reports_it_and_lets_another_try()
    {
        Start(1, "the token has expired");
        await UntilAsync(() => Record.Error == "virtualIPProgram failed on s1: the token has expired");

        Start(2);

        await UntilAsync(() => Record is { Server: "s2", Holder: not null, Error: null });
    }

    [Fact]
    public async Task The_address_has_moved_before_its_holder_reboots()
    {
        var holder = Start(1);
        await UntilAsync(() => Record.Holder is not null);
        Start(2);

        FloatingRecord? atReboot = null;
        var reboot = holder.WithoutAddressAsync(() => Task.FromResult(atReboot = Record), _stop.Token);
        await UntilAsync(() => reboot.IsCompleted);

        Assert.Equal(("s2", "10.9.0.2"), (atReboot!.Server, $"{atReboot.Holder}"));
    }

    [Fact]
    public void All_servers_together_get_a_burst_and_then_45_runs_in_an_hour()
    {
        var (record, start) = (new FloatingRecord(), _time.GetUtcNow());
        List<TimeSpan> runs = [];
        for (var now = start; now <= start.AddHours(1); now += record.WaitAt(now))
        {
            record = FloatingRecord.Of(new() { Data = record.Begin($"s{runs.Count % 3}", now).ToData() });
            runs.Add(now - start);
        }

        Assert.Equal((5, 45), (runs.Count(at => at == TimeSpan.Zero), runs.Count));
        Assert.Equal(FloatingRecord.Spacing, (record with { RefilledAt = start.AddYears(9) }).WaitAt(start));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await UntilAsync(() => _running.TrueForAll(task => task.IsCompleted));
        await _api.DisposeAsync();
        _stop.Dispose();
    }

    [Fact]
    public async Task A_holder_that_must_yield_leaves_the_address_to_another_and_can_take_it_again()
    {
        var yields = new[] { false, false };
        _running.Add(Start(1).YieldWhileAsync(() => Volatile.Read(ref yields[0]), _stop.Token));
        await UntilAsync(() => Record is { Server: "s1", Holder: not null });
        _running.Add(Start(2).YieldWhileAsync(() => Volatile.Read(ref yields[1]), _stop.Token));

        yields[0] = true;
        await UntilAsync(() => Record is { Server: "s2", Holder: not null });

        (yields[0], yields[1]) = (false, true);
        await UntilAsync(() => Record is { Server: "s1", Holder: not null });
    }

    private FloatingAddress Start(int number, string? error = null)
    {
        var config = new MachineConfig { Name = $"s{number}", AdvertiseAddress = IPAddress.Parse($"10.9.0.{number}") };
        var server = new FloatingAddress(config, _api, _time, NullLogger.Instance)
        {
            IsReady = _ => true,
            MoveAsync = _ =>
            {
                _runs.Enqueue(config.Name);
                return Task.FromResult(
                    new ProcessResult(ProcessOutcome.Exited, error is null ? 0 : 1, "", error ?? "")
                );
            },
        };
        _running.Add(server.RunAsync(_stop.Token));
        return server;
    }

    private Task UntilAsync(Func<bool> condition) =>
        Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(50));
                return condition();
            },
            "the servers act"
        );
}
