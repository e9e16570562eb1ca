using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Tests.Workers;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Volumes;

public sealed class VolumeHealthTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new();
    private readonly TempDirectory _directory = new();
    private readonly CsiRig _rig = new();

    private bool _isPaused;

    private VolumeHealth Health => _rig.Health!;

    public async ValueTask InitializeAsync()
    {
        _rig.Health = new(_rig, _time) { IsPaused = () => _isPaused };
        _rig.Claim("disk");
        await _rig.StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _rig.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task A_shared_volume_is_staged_again_after_all_its_pods_have_stopped()
    {
        await using var kubelet = new SyncerRig(_rig.Volumes);
        var writer = _rig.Pod("a");
        var reader = _rig.Pod("b", change: spec => spec.Volumes![0].PersistentVolumeClaim!.ReadOnly = true);
        await kubelet.SyncAsync(writer);
        await kubelet.SyncAsync(reader);
        Assert.Null(await CheckTwiceAsync());

        _isPaused = true;
        await MakeReadOnlyAsync();
        Assert.Equal("ReadOnly", await CheckTwiceAsync());
        Assert.Empty(_rig.Volumes.LostOf(writer.Uid()));
        _isPaused = false;
        Assert.Equal("ReadOnly", await CheckTwiceAsync());
        Assert.Contains(("VolumeUnhealthy", "Volume pv-disk is read-only"), _rig.Events);
        await kubelet.SyncAsync(writer);
        Assert.Equal("False", kubelet.Statuses.Get(writer.Uid())!.Conditions!.Single(c => c.Type == "Ready").Status);
        Assert.True((await kubelet.SyncAsync(writer)).Failed);
        await kubelet.SyncAsync(reader);
        Assert.Empty(_rig.Driver.Mounts);
        await kubelet.SyncAsync(writer);

        Assert.All(kubelet.Cri.Calls.Where(call => call.StartsWith("StopContainer", StringComparison.Ordinal)), call =>
            Assert.EndsWith(" 30", call, StringComparison.Ordinal)
        );
        Assert.Equal(1, kubelet.Statuses.Get(writer.Uid())!.ContainerStatuses![0].RestartCount);
        Assert.Null(await CheckTwiceAsync());

        // A second failure waits for the backoff.
        await MakeReadOnlyAsync();
        Assert.Equal("ReadOnly", await CheckTwiceAsync());
        Assert.Empty(_rig.Volumes.LostOf(writer.Uid()));
        _time.Advance(TimeSpan.FromSeconds(30));
        await CheckTwiceAsync();
        Assert.Single(_rig.Volumes.LostOf(writer.Uid()));
        await _rig.TearDownAsync(writer);
        Assert.Null(await CheckTwiceAsync());
    }

    [Fact]
    public async Task The_volume_of_a_pod_that_may_not_be_interrupted_is_only_reported()
    {
        var job = _rig.Pod("a", change: spec => spec.RestartPolicy = "Never");
        await _rig.MountAsync(job);
        Assert.Null(await CheckTwiceAsync());

        await MakeReadOnlyAsync();

        Assert.Equal("ReadOnly", await CheckTwiceAsync());
        _time.Advance(TimeSpan.FromHours(1));
        await CheckTwiceAsync();
        Assert.Empty(_rig.Volumes.LostOf(job.Uid()));
    }

    [Fact]
    public async Task A_pod_that_was_protected_while_it_ran_delays_the_remount_for_others_by_five_minutes()
    {
        var (worker, web) = (_rig.Pod("a"), _rig.Pod("b"));
        await _rig.MountAsync(worker);
        await _rig.MountAsync(web);
        Assert.Null(await CheckTwiceAsync());
        worker = worker.Clone();
        worker.Metadata.Annotations = new() { ["karpenter.sh/do-not-disrupt"] = "true" };
        await _rig.MountAsync(worker);

        await MakeReadOnlyAsync();
        Assert.Equal("ReadOnly", await CheckTwiceAsync());
        Assert.Empty(_rig.Volumes.LostOf(worker.Uid()));
        _time.Advance(TimeSpan.FromMinutes(5));
        await CheckTwiceAsync();

        Assert.Single(_rig.Volumes.LostOf(worker.Uid()));
        Assert.Single(_rig.Volumes.LostOf(web.Uid()));
    }

    [Fact]
    public async Task A_mount_that_its_driver_made_read_only_is_left_alone()
    {
        await _rig.MountAsync(_rig.Pod("a"));
        await MakeReadOnlyAsync();

        Assert.Null(await CheckTwiceAsync());
    }

    [Fact]
    public async Task A_dead_fuse_mount_is_replaced_even_if_it_never_passed_a_probe()
    {
        await using var kubelet = new SyncerRig(_rig.Volumes);
        var pod = _rig.Pod("a");
        var path = await _rig.MountAsync(pod);
        const string Options = "fd=3,rootmode=40000,user_id=0,group_id=0";
        await LoopDisk.RunAsync(
            "sh",
            "-ec",
            $"umount -l {path}; mount -i -t fuse -o {Options} test {path} 3<>/dev/fuse"
        );

        Assert.Equal("Stale", await CheckTwiceAsync());
        await kubelet.SyncAsync(pod);
        await kubelet.SyncAsync(pod);

        Assert.Contains("VolumeFailed", kubelet.Events);
        Assert.Empty(Directory.GetFiles(path));
        Assert.Null(await CheckTwiceAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_local_directory_that_hangs_or_fails_is_only_reported(bool isHostPath)
    {
        await using var disk = await MountedDisk.CreateAsync(_directory["disk"]);
        _rig.Api.AddClaim("local", new() { Local = new() { Path = disk.Path } });
        var hostPath = new Volume
        {
            Name = "data",
            HostPath = new() { Path = disk.Path },
        };
        await _rig.MountAsync(_rig.Pod("a", "local", isHostPath ? spec => spec.Volumes = [hostPath] : null));
        Assert.Null(await CheckTwiceAsync());

        await disk.WhileFrozenAsync(() => Eventually.HoldsAsync(IsHungAsync, "the volume is hung"));
        Assert.Null(await CheckTwiceAsync());
        await disk.RaiseErrorAsync();

        Assert.Equal("ReadOnly", await CheckTwiceAsync());
        Assert.Empty(_rig.Volumes.LostOf("uid-a"));

        async ValueTask<bool> IsHungAsync()
        {
            var check = Health.CheckAsync(CancellationToken.None);
            _time.Advance(VolumeHealth.Period);
            return (await check)?.Reason == "Hung";
        }
    }

    [Fact]
    public async Task A_raw_device_is_probed_after_use_and_reported_while_it_fails()
    {
        await using var disk = await LoopDisk.CreateAsync(_directory["disk"]);
        _rig.Api.AddClaim(
            "raw",
            new()
            {
                Local = new() { Path = disk.Device },
                VolumeMode = "Block",
            }
        );
        var pod = _rig.Pod("a", "raw", spec =>
        {
            spec.Containers![0].VolumeMounts = null;
            spec.Containers[0].VolumeDevices = [new() { Name = "data", DevicePath = "/dev/disk" }];
        });
        await _rig.MountAsync(pod);
        var counters = $"/sys/block/{Path.GetFileName(disk.Device)}/stat";
        await Eventually.HoldsAsync(
            async () =>
            {
                var before = await LoopDisk.RunAsync("cat", counters);
                return await CheckTwiceAsync() is null && await LoopDisk.RunAsync("cat", counters) == before;
            },
            "probes leave an unused device alone"
        );

        await LoopDisk.RunAsync("dd", $"if={disk.Device}", "of=/dev/null", "iflag=direct", "bs=4096", "count=1");
        await disk.ResizeAsync("0");
        Assert.Equal("Stale", await CheckTwiceAsync());

        await disk.ResizeAsync("16M");
        Assert.Null(await CheckTwiceAsync());
    }

    [Theory]
    [InlineData("/proc/self")]
    [InlineData("/sys/fs/cgroup")]
    [InlineData("/var/run")]
    [InlineData("/etc/passwd")]
    [InlineData("/missing")]
    public void Host_paths_without_storage_are_not_probed(string path) =>
        Assert.False(HostPaths.IsOnOtherStorage(path, dataDevice: 0));

    private Task MakeReadOnlyAsync() =>
        Task.WhenAll(_rig.Driver.Mounts.Select(path => LoopDisk.RunAsync("mount", "-o", "remount,bind,ro", path)));

    private async Task<string?> CheckTwiceAsync()
    {
        await Health.CheckAsync(CancellationToken.None);
        return (await Health.CheckAsync(CancellationToken.None))?.Reason;
    }
}
