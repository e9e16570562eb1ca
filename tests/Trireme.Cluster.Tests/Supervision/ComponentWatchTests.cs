using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Component.Health;
using Trireme.TestKit;
using Trireme.TestKit.Containerd;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class ComponentWatchTests
{
    private readonly FakeTimeProvider _time = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("stopped", "did not respond")]
    [InlineData("silent", "did not respond")]
    [InlineData("stuck", "was stuck in StatusManager")]
    public async Task A_hung_process_is_reported_during_a_pause_and_restarted_after_it(string fault, string symptom)
    {
        using var temporary = new TempDirectory();
        var machine = new MachineDirectory(temporary.Path);
        Directory.CreateDirectory(machine.Run);
        PauseMarker.Set(machine, true);
        var unit = new ComponentUnit(
            fault == "stuck" ? new("kubelet", "sh", ["-c", "while :; do :; done"]) : new("kubelet", "sleep", ["600"]),
            machine,
            TimeProvider.System,
            NullLogger.Instance
        );
        using var stop = new CancellationTokenSource();
        var running = unit.RunAsync(stop.Token);
        List<string> restarted = [];
        var isStopped = fault == "stopped";
        var answer = fault == "silent" ? new TaskCompletionSource<bool>().Task : Task.FromResult(!isStopped);
        var watch = new ComponentWatch(machine, _ => _ => answer, (name, why) => restarted.Add($"{name} {why}"), _time);
        try
        {
            await Eventually.HoldsAsync(() => unit.Send(isStopped ? Signal.Stop : Signal.Continue), "it runs");
            var writer = fault == "stuck" ? unit.Status().Pid : 1;
            await File.WriteAllTextAsync(machine.StuckLoopFileOf("kubelet"), $"{writer} StatusManager", Token);
            await Eventually.HoldsAsync(() => watch.Check([unit], Token)?.Reason == "Hung", "it is reported");
            Assert.Empty(restarted);

            PauseMarker.Set(machine, false);

            await Eventually.HoldsAsync(() => watch.Check([unit], Token) is null, "it is killed");
            await Eventually.HoldsAsync(() => unit.Status() is { Restarts: 1, Pid: not null }, "it runs again");
            Assert.Equal([$"kubelet {symptom}"], restarted);
            Assert.Equal(1, unit.Observe().Exits);
        }
        finally
        {
            await unit.StopAsync(Token);
            await stop.CancelAsync();
            await Task.WhenAny(running);
        }
    }

    [Fact]
    public async Task After_the_clock_is_set_back_only_what_follows_it_is_restarted()
    {
        using var temporary = new TempDirectory();
        var machine = new MachineDirectory(temporary.Path);
        Directory.CreateDirectory(machine.Run);
        ComponentUnit[] units = [Sleeper("ceph-osd-0"), Sleeper("kubelet")];
        List<string> killed = [];
        var watch = new ComponentWatch(machine, _ => null, (name, why) => killed.Add($"{name} {why}"), _time)
        {
            FollowsWallClock = name => name == "ceph-osd-0",
        };
        using var stop = new CancellationTokenSource();
        var running = Task.WhenAll(units.Select(unit => unit.RunAsync(stop.Token)));
        try
        {
            await Eventually.HoldsAsync(() => units.All(unit => unit.Status().Pid is not null), "both run");
            watch.Check(units, Token);

            _time.AdjustTime(_time.GetUtcNow().AddHours(-1));

            await Eventually.HoldsAsync(() => watch.Check(units, Token) is null && killed.Count > 0, "it is killed");
            await Eventually.HoldsAsync(() => units[0].Status() is { Restarts: 1, Pid: not null }, "it runs again");
            watch.Check(units, Token);
            Assert.Equal(["ceph-osd-0 had timers from before the clock was set back"], killed);
        }
        finally
        {
            await Task.WhenAll(units.Select(unit => unit.StopAsync(Token)));
            await stop.CancelAsync();
            await Task.WhenAny(running);
        }

        ComponentUnit Sleeper(string name) =>
            new(new(name, "sleep", ["600"]), machine, TimeProvider.System, NullLogger.Instance);
    }

    [Theory]
    [InlineData(3600, false)]
    [InlineData(-15, false)]
    [InlineData(-25, true)]
    public void Only_a_long_step_back_stalls_the_timers_of_a_process(int stepSeconds, bool isDue)
    {
        var health = new ComponentHealth("ceph-mon", _time);
        health.ObserveDate();

        _time.AdjustTime(_time.GetUtcNow().AddSeconds(stepSeconds));
        health.ObserveDate();
        Assert.Equal(isDue, health.IsRestartDue);

        health.ObserveNewProcess();
        health.ObserveDate();
        Assert.False(health.IsRestartDue);
    }

    [Fact]
    public async Task On_a_hung_disk_only_what_blocks_other_nodes_is_killed_and_only_on_a_tainted_node()
    {
        using var temporary = new TempDirectory();
        var machine = new MachineDirectory(temporary.Path);
        Directory.CreateDirectory(machine.Run);
        await using var disk = await MountedDisk.CreateAsync(temporary["disk"]);
        ComponentUnit[] units = [Writer("ceph-mon"), Writer("kubelet")];
        List<string> killed = [];
        var node = new Api.Models.Core.V1.Node { Spec = new() };
        var watch = new ComponentWatch(machine, _ => _ => Task.FromResult(true), (name, _) => killed.Add(name), _time)
        {
            BlocksOtherNodes = name => name == "ceph-mon",
            ReadNodeAsync = _ => Task.FromResult(node),
        };
        using var stop = new CancellationTokenSource();
        Task[] running = [];
        try
        {
            await disk.WhileFrozenAsync(async () =>
            {
                running = [.. units.Select(unit => unit.RunAsync(stop.Token))];
                await Eventually.HoldsAsync(() => units.All(IsBlocked), "both wait for the disk");
                Assert.All(Enumerable.Range(0, 10), _ => Assert.Null(watch.Check(units, Token)));
                Assert.Empty(killed);

                PauseMarker.Set(machine, true);
                node.Spec.Taints =
                [
                    new()
                    {
                        Key = NodeProblems.Taint,
                        Value = NodeProblems.Disk,
                        Effect = "NoSchedule",
                    },
                ];
                Assert.All(Enumerable.Range(0, 10), _ => Assert.Null(watch.Check(units, Token)));
                Assert.Empty(killed);

                PauseMarker.Set(machine, false);

                await Eventually.HoldsAsync(
                    () => watch.Check(units, Token) is null && killed.Count > 0,
                    "it is killed"
                );
                Assert.Equal(["ceph-mon"], killed);
            });
            await Eventually.HoldsAsync(() => units[0].Status() is { Restarts: 1, Pid: not null }, "it runs again");
            Assert.Equal(0, units[1].Status().Restarts);
        }
        finally
        {
            await Task.WhenAll(units.Select(unit => unit.StopAsync(Token)));
            await stop.CancelAsync();
            await Task.WhenAny(Task.WhenAll(running));
        }

        ComponentUnit Writer(string name) =>
            new(
                new(name, "sh", ["-c", $": > {disk.Path}/{name}; exec sleep 600"]),
                machine,
                TimeProvider.System,
                NullLogger.Instance
            );

        bool IsBlocked(ComponentUnit unit) =>
            unit.Status().Pid is { } pid
            && File.ReadAllText($"/proc/{pid}/cmdline").StartsWith("sh\0-c\0: >", StringComparison.Ordinal)
            && ProcessActivity.ReadBlockedThreads(pid).Count > 0;
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(4, false)]
    [InlineData(5, true)]
    public void A_thread_that_runs_between_its_waits_is_not_stuck(int roundsPerWait, bool isStuck)
    {
        var health = new ComponentHealth("ceph-mon", _time);
        for (var round = 0; round < 20; round++)
        {
            health.ObserveBlocked([$"thread {round / roundsPerWait}"]);
        }

        Assert.Equal(isStuck, health.IsStuckOnDisk);
    }

    [Theory]
    [InlineData(true, false, 1, "Slow")]
    [InlineData(false, true, 0, "Slow")]
    [InlineData(true, false, 5, "Hung")]
    [InlineData(false, false, 0, "Hung")]
    public void Waiting_for_cpu_or_disk_is_no_hang(bool isRunnable, bool isBlocked, int cpuSeconds, string reason)
    {
        var health = new ComponentHealth("proxy", _time);
        for (var i = 0; i < 360; i++)
        {
            health.ObserveSilence(new(isRunnable, isBlocked, TimeSpan.FromSeconds(i * cpuSeconds)));
        }

        Assert.Equal((reason, reason == "Hung"), (health.Problem?.Reason, health.IsRestartDue));
        Assert.True(ProcessActivity.Read(Environment.ProcessId) is { IsRunnable: true, CpuTime.Ticks: > 0 });
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(2, false)]
    public async Task A_supervisor_that_is_itself_behind_judges_no_component(int queueSeconds, bool canJudge)
    {
        using var temporary = new TempDirectory();
        _time.AutoAdvanceAmount = TimeSpan.FromSeconds(queueSeconds);
        var watch = new ComponentWatch(new MachineDirectory(temporary.Path), _ => null, (_, _) => { }, _time);

        Assert.Equal(canJudge, await watch.CanJudgeAsync());
    }

    [Fact]
    public void Restarts_back_off()
    {
        var health = new ComponentHealth("proxy", _time);
        List<int> restarts = [];
        for (var seconds = 5; seconds < 800; seconds += 5)
        {
            _time.Advance(ComponentHealth.Period);
            health.ObserveSilence(default);
            if (health.IsRestartDue)
            {
                restarts.Add(seconds);
                health.RecordRestart();
                health.EndSilence();
            }
        }

        Assert.Equal([20, 50, 110, 230, 470, 770], restarts);
    }

    [Theory]
    [InlineData("kubelet", "CrashLoop")]
    [InlineData("scheduler", "DependencyFailing")]
    public void Repeated_exits_are_reported_until_the_component_is_stable(string name, string reason)
    {
        var health = new ComponentHealth(name, _time);
        for (var exits = 6; exits <= 10; exits++)
        {
            Assert.Null(health.Problem);
            health.ObserveExits(exits);
        }

        Assert.Equal(reason, health.Problem?.Reason);
        _time.Advance(TimeSpan.FromMinutes(1));
        health.ObserveExits(10);
        Assert.Null(health.Problem);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_server_answers_the_probe_whatever_its_checks_say(bool useTls)
    {
        var options = new HealthServerOptions { Port = FreePort.Next(), UseTls = useTls };
        await using var server = await HealthServer.StartAsync(
            options,
            [new("api", () => "down")],
            [],
            new(),
            NullLoggerFactory.Instance,
            TimeProvider.System,
            Token
        );
        using var deadline = Eventually.Deadline();

        Assert.True(await ComponentProbe.PortAsync(options.Port, _time, deadline.Token));
    }

    [Fact]
    public async Task Containerd_answers_the_probe()
    {
        await using var containerd = await ContainerdProcess.StartAsync();
        using var deadline = Eventually.Deadline();

        Assert.True(await ComponentProbe.RuntimeAsync(containerd.Socket, deadline.Token));
        Assert.False(await ComponentProbe.RuntimeAsync(containerd.Socket + "x", deadline.Token));
    }
}
