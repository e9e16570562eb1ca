using Trireme.Kubelet.Tests.Workers;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Draining;

/// <content>What the wait means for a pod's hooks, signals and grace period.</content>
public sealed partial class ConnectionDrainTests
{
    [Fact]
    public async Task Containers_and_sidecars_get_the_whole_grace_period_after_the_wait()
    {
        _pod.Spec!.InitContainers = [Pods.Sidecar("proxy")];
        await using var rig = await RunAndDeleteAsync();

        await AdvanceUntilAsync(rig.TerminateAsync(_pod));

        Assert.Equal(["StopContainer app 30", "StopContainer proxy 30"], StopsOf(rig));
        Assert.StartsWith(
            "Delayed SIGTERM by 10 s",
            rig.EventMessages[rig.Events.IndexOf("ConnectionsDrained")],
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_hook_runs_after_the_wait_and_costs_only_its_own_whole_seconds()
    {
        _pod.Spec!.Containers![0].Lifecycle = new() { PreStop = new() { Sleep = new() { Seconds = 15 } } };
        await using var rig = await RunAndDeleteAsync();
        var stopping = rig.TerminateAsync(_pod);
        await Eventually.HoldsAsync(() => _timers.Count > 1, "it waits");
        Assert.DoesNotContain("Killing", rig.Events);

        _time.Advance(TimeSpan.FromSeconds(10));
        await Eventually.HoldsAsync(() => _hookTimers!.Count > 0, "the hook sleeps");
        rig.Time.Advance(TimeSpan.FromSeconds(15.9));
        await stopping;

        Assert.Equal(["StopContainer app 15"], StopsOf(rig));
    }

    [Fact]
    public async Task A_shortened_grace_period_ends_the_wait()
    {
        await using var rig = await RunAndDeleteAsync();
        using var step = new CancellationTokenSource();
        var first = rig.Syncer.SyncTerminatingPodAsync(_pod, TimeSpan.FromSeconds(120), null, step.Token);
        await Eventually.HoldsAsync(() => _timers.Count > 1, "it waits");
        await step.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);

        await AdvanceUntilAsync(rig.TerminateAsync(_pod, grace: 9));

        Assert.Equal(["StopContainer app 9"], StopsOf(rig));
        Assert.DoesNotContain("ConnectionsDrained", rig.Events);
    }

    [Theory]
    [InlineData("evicted")]
    [InlineData("evacuated")]
    public async Task A_pod_with_a_deadline_gets_SIGTERM_at_once(string reason)
    {
        await using var rig = await RunAndDeleteAsync();
        _pod.Spec!.Volumes =
        [
            new()
            {
                Name = "data",
                PersistentVolumeClaim = new() { ClaimName = "data" },
            },
        ];
        var condition = reason == "evacuated" ? "NodeUnhealthy" : "EvictionByEvictionAPI";
        _pod.Status = new()
        {
            Conditions =
            [
                new()
                {
                    Type = "DisruptionTarget",
                    Status = "True",
                    Reason = condition,
                },
            ],
        };

        await AdvanceUntilAsync(rig.TerminateAsync(_pod, failure: reason == "evicted" ? new("Evicted", "") : null));

        Assert.Equal(["StopContainer app 30"], StopsOf(rig));
        Assert.Equal(0, Seconds);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_node_shutdown_or_forced_deletion_ends_the_wait(bool isSliceLate)
    {
        (_activeUntil, _urgentFrom) = (99, 3);
        Publish(isOwnReady: isSliceLate, isOtherReady: true);

        Assert.Equal(3, await DrainAsync(30));
    }

    private static IEnumerable<string> StopsOf(SyncerRig rig) =>
        rig.Cri.Calls.Where(call => call.StartsWith("StopContainer", StringComparison.Ordinal));

    // A client keeps its stream open.
    private async Task<SyncerRig> RunAndDeleteAsync()
    {
        var rig = new SyncerRig(drain: CreateDrain(), hookTime: time => _hookTimers = new(time));
        _pod.Metadata.DeletionTimestamp = null;
        await rig.SyncAsync(_pod);
        await rig.SyncAsync(_pod);
        (_pod.Metadata.DeletionTimestamp, _activeUntil) = (DateTimeOffset.UnixEpoch, 99);
        Publish(isOwnReady: false, isOtherReady: true);
        return rig;
    }
}
