using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models;
using Trireme.Client.Events;
using Trireme.Kubelet.Shutdown;

namespace Trireme.Kubelet.Tests.Shutdown;

/// <summary>How long a pod that never stops by itself has, with the default settings.</summary>
public sealed class NodeShutdownTests : IEventRecorder
{
    private readonly SkippingTime _time = new();
    private readonly List<double> _granted = [];
    private readonly List<string> _warnings = [];

    [Theory]
    [InlineData(30, 30, 50)]
    [InlineData(120, 120, 140)]
    [InlineData(3600, 300, 300)]
    public async Task A_pod_gets_its_own_grace_period_up_to_five_minutes(int own, int granted, int awaited)
    {
        var seconds = await ShutDownAsync(own, isTerminating: false);

        Assert.Equal([granted], _granted);
        Assert.Equal(awaited, seconds);
        Assert.Equal(own > granted ? ["GracePeriodShortened"] : [], _warnings);
    }

    [Fact]
    public async Task A_pod_that_already_terminates_is_only_awaited()
    {
        var seconds = await ShutDownAsync(60, isTerminating: true);

        Assert.Empty(_granted);
        Assert.Equal(80, seconds);
    }

    [Theory]
    [InlineData(90, 60)]
    [InlineData(5, 20)]
    public async Task The_periods_shrink_if_logind_waits_less(int logindSeconds, int granted)
    {
        await ShutDownAsync(120, isTerminating: false, logindSeconds);

        Assert.Equal(granted, Assert.Single(_granted), precision: 3);
        Assert.Equal(["GracePeriodShortened"], _warnings);
    }

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    )
    {
        if (type == "Warning")
        {
            _warnings.Add(reason);
        }
    }

    private async Task<double> ShutDownAsync(int grace, bool isTerminating, int logindSeconds = 450)
    {
        var pod = Pods.Make("main");
        pod.Spec!.TerminationGracePeriodSeconds = grace;
        pod.Metadata.DeletionTimestamp = isTerminating ? _time.GetUtcNow() : null;
        var shutdown = new NodeShutdown(
            new KubeletOptions { NodeName = "node-1" },
            () => [pod],
            (_, time, _) => _granted.Add(time.TotalSeconds),
            _ => { },
            _ =>
            {
                // Each check of the pod takes a second.
                _time.Skipped += TimeSpan.FromSeconds(1);
                return false;
            },
            this,
            _time,
            NullLogger<NodeShutdown>.Instance
        )
        {
            Granted = TimeSpan.FromSeconds(logindSeconds),
        };
        await shutdown.BeginAsync(TestContext.Current.CancellationToken);
        return _time.Skipped.TotalSeconds;
    }

    private sealed class SkippingTime : TimeProvider
    {
        public TimeSpan Skipped { get; set; }

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Skipped.Ticks;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, TimeSpan.Zero, period);
    }
}
