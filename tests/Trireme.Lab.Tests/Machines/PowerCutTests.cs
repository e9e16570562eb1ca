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
}
