using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Ceph.Mounts;
using Trireme.TestKit;
using Trireme.Volumes.Nodes;

namespace Trireme.Volumes.Tests.Nodes;

public sealed class ProbeProcessTests
{
    [Fact]
    public async Task A_blocked_call_delays_no_other_and_errors_are_told_apart()
    {
        using var directory = new TempDirectory();
        using var stop = Eventually.Deadline();
        await VolumeFiles.RunAsync("mkfifo", directory["odd \n%20name"]);
        var process = new ProbeProcess(TestProbeWorker.Command, NullLogger.Instance);
        var running = process.RunAsync(stop.Token);

        var blocked = process.CallAsync(ProbeCall.Read, directory["odd \n%20name"], 0, stop.Token);
        var missing = await process.CallAsync(ProbeCall.Stat, directory["missing"], 0, stop.Token);
        var invalid = await process.CallAsync(ProbeCall.Read, "/dev/zero", 0, stop.Token);

        Assert.Equal("No such file or directory", missing.Failure);
        Assert.True(invalid is { Errno: 22, Failure: null });
        Assert.False(blocked.IsCompleted);
        await stop.CancelAsync();
        await running;
    }

    [Theory]
    [InlineData("false")]
    [InlineData("/nonexistent")]
    public async Task A_probe_that_cannot_run_fails_no_volume(string program)
    {
        using var stop = Eventually.Deadline();
        var process = new ProbeProcess([program], NullLogger.Instance);
        var running = process.RunAsync(stop.Token);

        Assert.Null((await process.CallAsync(ProbeCall.Stat, "/nonexistent", 0, stop.Token)).Failure);
        Assert.Null((await process.CallAsync(ProbeCall.Stat, "/nonexistent", 0, stop.Token)).Failure);
        await stop.CancelAsync();
        await running;
    }

    [Fact]
    public async Task A_failed_fsync_is_reported()
    {
        var error = await Assert.ThrowsAsync<IOException>(() =>
            TreeSync.RunAsync("/proc/version", TestContext.Current.CancellationToken)
        );

        Assert.Equal("cannot sync /proc/version: Invalid argument", error.Message);
    }
}
