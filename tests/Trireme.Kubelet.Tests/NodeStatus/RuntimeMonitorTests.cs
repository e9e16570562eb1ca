using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.NodeStatus;
using Trireme.TestKit;
using Trireme.TestKit.Cri;

namespace Trireme.Kubelet.Tests.NodeStatus;

public sealed class RuntimeMonitorTests
{
    [Fact]
    public async Task A_runtime_is_not_ready_without_the_pause_image()
    {
        var cri = new FakeCri(TimeProvider.System);
        var monitor = new RuntimeMonitor(cri, TimeProvider.System, NullLogger<RuntimeMonitor>.Instance) { SandboxImage = "localhost/pause:1" };
        using var stop = new CancellationTokenSource();
        var running = monitor.RunAsync(stop.Token);
        await Eventually.HoldsAsync(() => monitor.RuntimeProblem?.Contains("localhost/pause:1", StringComparison.Ordinal) == true, "the image is missed");

        await cri.PullImageAsync("localhost/pause:1", null, null, stop.Token);

        await Eventually.HoldsAsync(() => monitor.RuntimeProblem is null, "the runtime is ready");
        await stop.CancelAsync();
        await running;
    }

    [Fact]
    public async Task A_starved_runtime_is_down_only_after_three_minutes_of_timeouts()
    {
        var time = new FakeTimeProvider(Pods.Noon);
        var cri = ObservedCri.Of(new FakeCri(time));
        var monitor = new RuntimeMonitor(cri.Client, time, NullLogger<RuntimeMonitor>.Instance) { IsStarved = () => true };
        using var stop = new CancellationTokenSource();
        var running = monitor.RunAsync(stop.Token);
        await Eventually.HoldsAsync(() => monitor.RuntimeProblem is null, "the runtime is ready");

        cri.Answers["StatusAsync"] = Task.FromException<StatusResponse>(new CriException(Grpc.Core.StatusCode.DeadlineExceeded, "late"));
        await Eventually.HoldsAsync(
            () =>
            {
                var isDown = monitor.RuntimeProblem is not null;
                time.Advance(TimeSpan.FromSeconds(10));
                return isDown;
            },
            "the runtime is down");

        Assert.True(time.GetUtcNow() - Pods.Noon >= TimeSpan.FromMinutes(3));
        await stop.CancelAsync();
        await running;
    }

    [Fact]
    public async Task A_runtime_is_down_only_after_it_was_silent_for_half_a_minute()
    {
        var time = new FakeTimeProvider(Pods.Noon);
        var cri = new FakeCri(time);
        var monitor = new RuntimeMonitor(cri, time, NullLogger<RuntimeMonitor>.Instance);
        using var stop = new CancellationTokenSource();
        var running = monitor.RunAsync(stop.Token);
        await Eventually.HoldsAsync(() => monitor.RuntimeProblem is null, "the runtime is ready");

        cri.IsDown = true;
        var silentSince = time.GetUtcNow();
        await UntilAsync(() => monitor.RuntimeProblem is not null, "the runtime is down");
        Assert.True(time.GetUtcNow() - silentSince >= TimeSpan.FromSeconds(30));

        cri.IsDown = false;
        await UntilAsync(() => monitor.RuntimeProblem is null, "the runtime is ready again");
        await stop.CancelAsync();
        await running;

        Task UntilAsync(Func<bool> condition, string what) => Eventually.HoldsAsync(
            () =>
            {
                time.Advance(TimeSpan.FromMilliseconds(500));
                return condition();
            },
            what);
    }
}
