using Trireme.Ceph.Mounts;
using Trireme.TestKit;

namespace Trireme.Lab.Tests.Machines;

/// <summary>Runs alone, because other tests would reuse the loop device or block on it.</summary>
[CollectionDefinition(nameof(PowerCutTests), DisableParallelization = true)]
public sealed class LoopDevices;

[Collection(nameof(PowerCutTests))]
public sealed class PowerCutTests(SmallLab fixture) : IClassFixture<SmallLab>
{
    // The FUSE server is stopped before the last write, so that periodic writeback cannot store it.
    private const string MountAndWrite = """
        cd "$0"
        mkdir volume
        touch export
        mkfs.ext4 -q image 16M
        qemu-storage-daemon --daemonize --pidfile "$0/pid" --blockdev "file,node-name=disk,filename=$0/image" \
          --export "fuse,id=export,node-name=disk,mountpoint=$0/export,writable=on"
        loop=$(losetup --find --show "$0/export")
        mount -t ext4 "$loop" volume
        echo synced > volume/file
        sync volume/file
        echo "${loop#/dev/}" > loop
        kill -STOP "$(cat pid)"
        { echo unsafe 1<> volume/file; sync volume/file; } > /dev/null 2>&1 &
        """;

    private const string AttachAndUnmount = $"""
        cd "$0"
        touch export
        truncate -s 1M image
        qemu-storage-daemon --daemonize --blockdev "file,node-name=disk,filename=$0/image" \
          --export "fuse,id=export,node-name=disk,mountpoint=$0/export,writable=on"
        attach="losetup --find --show --sizelimit={LoopDevice.MarkerSizeLimit}"
        lower=$($attach "$0/export")
        upper=$($attach --read-only "$lower")
        for loop in "$lower" "$upper"; do cat "/sys/block/$(basename "$loop")/diskseq"; done > sequences
        umount -l export
        """;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("server-1", false)]
    [InlineData("server-2", true)]
    public async Task A_power_cut_releases_a_stalled_FUSE_volume_without_flushing_it(string name, bool frozen)
    {
        var machine = fixture.Lab.Machine(name);
        await machine.RunAsync(["sh", "-ec", MountAndWrite, machine.DataDirectory], Cancelled);
        var loop = (await ReadAsync("loop")).Trim();
        if (frozen)
        {
            await machine.FreezeAsync(Cancelled);
        }

        await machine.PowerOffAsync(Cancelled);

        await Eventually.HoldsAsync(() => !Directory.Exists($"/sys/block/{loop}/loop"), "the loop device is free");
        var image = await ReadAsync("image");
        Assert.Contains("synced", image, StringComparison.Ordinal);
        Assert.DoesNotContain("unsafe", image, StringComparison.Ordinal);

        Task<string> ReadAsync(string file) =>
            File.ReadAllTextAsync(Path.Combine(machine.DataDirectory, file), Cancelled);
    }

    [Fact]
    public async Task A_power_cut_releases_loop_devices_whose_file_was_unmounted()
    {
        var machine = fixture.Lab.Machine("server-3");
        await machine.RunAsync(["sh", "-ec", AttachAndUnmount, machine.DataDirectory], Cancelled);
        var attached = await File.ReadAllLinesAsync(Path.Combine(machine.DataDirectory, "sequences"), Cancelled);
        Assert.Equal(2, attached.Length);

        await machine.PowerOffAsync(Cancelled);

        await Eventually.HoldsAsync(() => !Sequences().Intersect(attached).Any(), "the loop devices are free");

        // Unlike a device's name, its sequence number is never reused.
        static IEnumerable<string> Sequences() =>
            Directory.GetDirectories("/sys/block", "loop*").Select(loop => File.ReadAllText($"{loop}/diskseq").Trim());
    }
}
