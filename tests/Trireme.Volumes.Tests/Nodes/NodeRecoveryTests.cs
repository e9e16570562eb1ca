using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Ceph.Mounts;
using Trireme.TestKit;
using Trireme.Volumes.Nodes;
using static Trireme.Volumes.Tests.Nodes.VolumeFiles;

namespace Trireme.Volumes.Tests.Nodes;

public sealed class NodeRecoveryTests
{
    [Fact]
    public async Task A_fenced_node_cannot_write_or_remount_and_stays_blocklisted_until_it_has_cleaned_up()
    {
        using var volume = await TestVolume.CreateImageAsync();
        await using var former = await TestNode.CreateAsync(monitors: false);
        await using var next = await TestNode.CreateAsync("b");
        var stale = await former.MountAsync(volume);
        var address = Assert.Single(former.Clients).Address!;
        await WriteAsync($"{stale}/file", "acknowledged");

        await volume.AttachAsync("b");
        await Assert.ThrowsAsync<IOException>(() => WriteAsync($"{stale}/file", "late"));

        Assert.Equal("acknowledged", await ReadAsync($"{await next.MountAsync(volume)}/file"));
        Assert.DoesNotContain(address, await volume.ReleasedClientsAsync());

        await former.RestartAsync();
        await Eventually.HoldsAsync(() => former.Clients.Count == 0, "the former node cleans up");

        Assert.Contains(address, await volume.ReleasedClientsAsync());
        Assert.Contains("is not attached", await former.MountErrorAsync(volume), StringComparison.Ordinal);
        await Assert.ThrowsAsync<IOException>(() => RunAsync("mkdir", "-p", stale));
        await former.UnmountAsync(volume, stale);
    }

    [Fact]
    public async Task Synced_data_survives_a_killed_client_and_is_replayed_for_a_read_only_mount()
    {
        using var volume = await TestVolume.CreateImageAsync();
        await using var node = await TestNode.CreateAsync();
        var path = await node.MountAsync(volume);
        await WriteAsync($"{path}/file", "acknowledged");

        VolumeCleanup.Abort(Assert.Single(node.Clients));
        await Eventually.HoldsAsync(() => MountEntry.At(path) is null, "the dead volume is unmounted");
        volume.Spec.AccessModes = [PersistentVolumeAccessMode.ReadOnlyMany];
        await node.MountAsync(volume);

        Assert.Equal("acknowledged", await ReadAsync($"{path}/file"));
        await Assert.ThrowsAsync<IOException>(() => WriteAsync($"{path}/file", "changed"));
    }

    [Theory]
    [InlineData("16M", "mount -o remount,ro $0")]
    [InlineData("16M", "xfs_io -x -c shutdown $0")]
    [InlineData("320M", "xfs_io -x -c shutdown $0")]
    [InlineData("16M", "kill -STOP $1")]
    public async Task A_volume_that_its_pod_cannot_write_gets_a_new_mount_after_a_pause(string size, string fault)
    {
        const int DecisionsInPause = 3;
        using var volume = await TestVolume.CreateImageAsync(size);

        // The timers of the test cluster's clients run every 5 s.
        var decisions = 0;
        await using var node = new TestNode("a", "kubelet")
        {
            FrozenAfter = TimeSpan.FromSeconds(6),
            IsPaused = () => Interlocked.Increment(ref decisions) <= DecisionsInPause,
        };

        // A monitor could remove the volume while the command that breaks it still runs, and so fail that command.
        await node.RestartAsync(monitors: false);
        var path = await node.MountAsync(volume);
        var client = Assert.Single(node.Clients);
        await WriteAsync($"{path}/file", "acknowledged");

        await RunAsync("sh", "-c", fault, client.Mount, $"{Assert.Single(client.FindProcesses())}");
        await node.RestartAsync();
        await Eventually.HoldsAsync(() => MountEntry.At(path) is null, "the volume is unmounted");
        await node.MountAsync(volume);

        Assert.True(decisions > DecisionsInPause, "the volume was unmounted during a pause");
        Assert.Null(node.Health.Problem); // One stall counts once, however long it lasts.
        Assert.Equal("acknowledged", await ReadAsync($"{path}/file"));
        await WriteAsync($"{path}/file", "later");
    }

    [Fact]
    public async Task A_file_system_that_is_frozen_for_a_backup_is_only_reported()
    {
        using var volume = await TestVolume.CreateImageAsync();
        await using var node = await TestNode.CreateAsync();
        var path = await node.MountAsync(volume);
        var client = Assert.Single(node.Clients);

        // By device, so that nothing else can be frozen if the mount is missing.
        var mount = await RunAsync("findmnt", "-fno", "TARGET", "--source", client.FindDevice()!);
        await RunAsync("fsfreeze", "--freeze", mount);
        try
        {
            await Eventually.HoldsAsync(() => node.IsAbnormalAsync(volume), "the stall is reported");
        }
        finally
        {
            await HostTool.RunAsync(["fsfreeze", "--unfreeze", mount], CancellationToken.None);
        }

        await Eventually.HoldsAsync(async () => !await node.IsAbnormalAsync(volume), "the report ends");
        await WriteAsync($"{path}/file", "later");
        Assert.Equal(client, Assert.Single(node.Clients));
    }

    [Fact]
    public async Task A_hung_and_fenced_raw_device_is_replaced_but_keeps_its_number_and_never_looks_blank()
    {
        using var volume = await TestVolume.CreateImageAsync();
        volume.Spec.VolumeMode = PersistentVolumeMode.Block;
        await using var node = await TestNode.CreateAsync();
        var path = await node.MountAsync(volume);
        var client = Assert.Single(node.Clients);
        var device = client.FindDevice()!;
        await WriteAsync(path, "acknowledged");

        await RunAsync("sh", "-c", $"kill -STOP {Assert.Single(client.FindProcesses())}");
        await volume.AttachAsync("b");
        await volume.AttachAsync("a");
        await node.MountAsync(volume);

        Assert.Equal("acknowledged", await ReadAsync(path));
        Assert.Equal(device, client.FindDevice());
        Assert.Equal(16 << 20, await node.CapacityAsync(volume));

        await RunAsync("blockdev", "--flushbufs", device);
        var fileSystems = new FileSystems(volume.Client, TestProbeWorker.Sync, NullLogger.Instance);
        var spec = new VolumeSpec(volume.Handle, IsBlock: false, IsReadOnly: false, "", [], "");
        var error = await Assert.ThrowsAsync<IOException>(() =>
            fileSystems.MountAsync(client, device, spec, TestContext.Current.CancellationToken)
        );
        Assert.Contains("Input/output error", error.Message, StringComparison.Ordinal);

        await node.UnmountAsync(volume, path);
        Assert.Empty(node.Clients);
    }

    [Fact]
    public async Task Nodes_share_a_file_system_and_a_fenced_one_recovers()
    {
        using var volume = await TestVolume.CreateSharedAsync();
        await using var first = await TestNode.CreateAsync();
        await using var second = await TestNode.CreateAsync("b");
        var paths = await Task.WhenAll(first.MountAsync(volume), second.MountAsync(volume));
        await WriteAsync($"{paths[0]}/file", "first");
        Assert.Equal("first", await ReadAsync($"{paths[1]}/file"));
        Assert.Equal(64 << 20, await first.CapacityAsync(volume));

        await volume.AttachAsync("b");
        await Eventually.HoldsAsync(() => first.Clients.Count == 0, "the fenced node cleans up");
        await WriteAsync($"{paths[1]}/file", "second");
        await second.UnmountAsync(volume, paths[1]);
        await volume.AttachAsync("a");

        Assert.Equal("second", await ReadAsync($"{await first.MountAsync(volume)}/file"));
    }
}
