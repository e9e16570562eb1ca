using Trireme.Api.Models.Core.V1;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;
using Trireme.Kubelet.Plugins;
using Trireme.Kubelet.Volumes.Csi;
using Trireme.TestKit;
using Trireme.Volumes.Nodes;
using static Trireme.Volumes.Tests.Nodes.VolumeFiles;

namespace Trireme.Volumes.Tests.Nodes;

public sealed class NodePluginTests
{
    [Fact]
    public async Task A_volume_keeps_its_options_outlives_the_plugin_and_grows_online()
    {
        using var volume = await TestVolume.CreateImageAsync("300M");
        volume.Spec.MountOptions = ["noexec,logbufs=4"];

        // Longer than a socket address, and with characters that option lists and mountinfo escape.
        await using var node = await TestNode.CreateAsync(folder: "kubelet, " + new string('x', 90));
        var writer = await node.MountAsync(volume);
        var process = Assert.Single(Assert.Single(node.Clients).FindProcesses());

        await node.RestartAsync();
        await WriteAsync($"{writer}/file", "data");
        var reader = await node.MountAsync(volume, "reader", readOnly: true);
        await Assert.ThrowsAsync<DriverException>(() => node.ExpandAsync(volume, 600 << 20));
        await volume.RbdAsync("resize", "--size", "600M");
        await node.ExpandAsync(volume, 600 << 20);

        Assert.Equal(process, Assert.Single(Assert.Single(node.Clients).FindProcesses()));
        Assert.Equal("data", await ReadAsync($"{reader}/file"));
        Assert.Matches(
            "^xfs +ro,noexec,.*discard.*logbufs=4",
            await RunAsync("findmnt", "-no", "FSTYPE,OPTIONS", "-M", reader)
        );
        Assert.InRange(await node.CapacityAsync(volume), 500 << 20, 600 << 20);
        await WriteAsync($"{writer}/file", "still writable");

        await node.UnmountAsync(volume, writer, reader);
        await node.UnmountAsync(volume, writer);

        Assert.False(Path.Exists(writer));
        Assert.Empty(node.Clients);
    }

    [Fact]
    public async Task A_small_volume_starts_empty_enforces_its_size_and_fills_a_larger_image()
    {
        using var volume = await TestVolume.CreateImageAsync();
        await using var node = await TestNode.CreateAsync();
        volume.Spec.MountOptions = ["mistyped"];
        for (var attempt = 0; attempt < 3; attempt++)
        {
            Assert.Contains("mistyped", await node.MountErrorAsync(volume), StringComparison.Ordinal);
        }

        // One volume's mistake is not the node's fault.
        Assert.Null(node.Health.Problem);
        volume.Spec.MountOptions = [];
        var path = await node.MountAsync(volume);
        Assert.Equal("ext4", MountEntry.At(path)?.Type);
        Assert.Equal("", await RunAsync("ls", "-A", path));
        await RunAsync("sh", "-c", "echo unsynced > \"$0/file\"", path);
        await Assert.ThrowsAsync<IOException>(() => RunAsync("fallocate", "-l", "20M", $"{path}/large"));

        await node.UnmountAsync(volume, path);
        await volume.RbdAsync("resize", "--size", "64M");
        volume.Spec.Csi!.FsType = "xfs";
        await node.MountAsync(volume);

        Assert.Equal("unsynced", await ReadAsync($"{path}/file"));
        await RunAsync("fallocate", "-l", "20M", $"{path}/large");
    }

    [Fact]
    public async Task An_image_with_data_is_formatted_only_to_finish_an_interrupted_format()
    {
        using var volume = await TestVolume.CreateImageAsync();
        await using var node = await TestNode.CreateAsync();
        volume.Spec.VolumeMode = PersistentVolumeMode.Block;
        var device = await node.MountAsync(volume);
        await RunAsync("dd", "if=/dev/urandom", $"of={device}", "bs=4096", "seek=2000", "count=1", "conv=fsync");
        await RunAsync("fallocate", "--punch-hole", "-o", $"{2000 * 4096}", "-l", "1024", device);
        await RunAsync("cmp", "-i", $"{2000 * 4096}:0", "-n", "1024", device, "/dev/zero");
        await node.UnmountAsync(volume, device);
        volume.Spec.VolumeMode = PersistentVolumeMode.Filesystem;
        var written = await volume.RbdAsync("diff");

        Assert.Contains("is not formatted", await node.MountErrorAsync(volume), StringComparison.Ordinal);
        Assert.Equal(written, await volume.RbdAsync("diff"));

        await volume.RbdAsync("image-meta set", FileSystems.FormattingKey, "ext4");
        await node.MountAsync(volume);

        Assert.DoesNotContain(
            FileSystems.FormattingKey,
            await volume.RbdAsync("image-meta list"),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_read_only_raw_device_refuses_root_and_follows_its_writer()
    {
        using var volume = await TestVolume.CreateImageAsync();
        volume.Spec.VolumeMode = PersistentVolumeMode.Block;
        await using var node = await TestNode.CreateAsync();
        var reader = await node.MountAsync(volume, "reader", readOnly: true);
        var writer = await node.MountAsync(volume);
        var sequence = $"/sys/block/{Path.GetFileName(Assert.Single(node.Clients).FindDevice())}/diskseq";

        await WriteAsync(writer, "data");
        await Assert.ThrowsAsync<IOException>(() => WriteAsync(reader, "changed"));
        await volume.RbdAsync("resize", "--size", "32M");
        await node.ExpandAsync(volume, 32 << 20);

        var block = await RunAsync("dd", $"if={reader}", "iflag=direct", "count=1");
        Assert.StartsWith("data", block, StringComparison.Ordinal);
        Assert.Equal($"{32 << 20}", await RunAsync("blockdev", "--getsize64", reader));

        var attached = await ReadAsync(sequence);
        await node.UnmountAsync(volume, reader, writer);
        await Eventually.HoldsAsync(async () => await ReadAsync(sequence) != attached, "the devices are released");
    }

    [Fact]
    public async Task Invalid_requests_are_refused_before_a_client_is_opened()
    {
        using var volume = new TestVolume(await TestCeph.GetAsync(), new(VolumeKind.Rbd, "unattached"));
        await using var node = await TestNode.CreateAsync();
        var source = volume.Spec.Csi!;

        await RefusedAsync("is not attached to node a");
        source.FsType = "ntfs";
        await RefusedAsync("use xfs or ext4");
        volume.Spec.AccessModes = [PersistentVolumeAccessMode.ReadWriteMany];
        await RefusedAsync("cannot be ReadWriteMany");
        source.VolumeHandle = "rbd/../other";
        await RefusedAsync("must be rbd/NAME");
        source.VolumeHandle = "cephfs/mine";
        source.VolumeAttributes = new() { ["path"] = "/volumes/_nogroup/other" };
        await RefusedAsync("must be the path of subvolume mine");
        source.VolumeAttributes["path"] = "/volumes/_nogroup/mine";
        volume.Spec.MountOptions = ["recover_session=clean"];
        await RefusedAsync("is not supported on CephFS");

        async Task RefusedAsync(string message)
        {
            Assert.Contains(message, await node.MountErrorAsync(volume), StringComparison.Ordinal);
            Assert.Empty(node.Clients);
        }
    }
}
