using Trireme.Lab.Machines;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Lab.Tests.Machines;

/// <summary>Real loop devices and machines on this host; needs root, as a lab does.</summary>
[Collection(nameof(MachineTests))] // the last lab of a host takes routes along that all of them share
public sealed class MachineDiskTests : IAsyncLifetime
{
    private readonly string _folder = Directory.CreateTempSubdirectory("trireme-labs-").FullName;
    private LabHost _lab = null!;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private MachineControl Machine => _lab.Machine("server-1");

    private MachineControl Neighbour => _lab.Machine("server-2");

    public async ValueTask InitializeAsync()
    {
        var store = new LabStore(_folder, TimeProvider.System);
        var spec = new LabPlan($"d{Environment.ProcessId}", Servers: 2, Workers: 0, Zones: 1, Egress: false, Simulated: false).Lay(LabAddresses.MaxIndex - 7);
        _lab = new LabHost(store, spec, "/bin/true");
        try
        {
            Directory.CreateDirectory(Machine.DataDirectory);
            await File.WriteAllTextAsync(Path.Combine(Machine.DataDirectory, "before"), "from before", Cancelled);
            await _lab.Network.CreateAsync(Cancelled);
            await Machine.GiveDiskAsync(Cancelled);
        }
        catch
        {
            await DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _lab.RemoveAsync(CancellationToken.None);
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task A_power_cut_loses_what_was_not_synced_and_nothing_else()
    {
        // It starts with a copy of the mount, which must not keep the dead file system alive.
        await Neighbour.PowerOnAsync(Cancelled);
        await RunAsync("echo kept > synced; sync synced .; echo lost > unsynced; echo lost >> synced");

        await MachinePower.CutWithDisksAsync([Machine], Cancelled);

        Assert.False(Machine.IsOn);
        Assert.Equal("kept\n", await File.ReadAllTextAsync(Path.Combine(Machine.DataDirectory, "synced"), Cancelled));
        await Machine.ReviveAsync(Cancelled);
        Assert.Equal("from beforekept\nagain", await RunAsync("echo again >> unsynced; cat before synced unsynced"));
    }

    [Theory]
    [InlineData("before", false)]
    [InlineData("new/folders/file", false)]
    [InlineData("moved", true)]
    public async Task A_durable_file_survives_a_power_cut(string name, bool isMoved)
    {
        await RunAsync("true");
        var (path, control) = (Path.Combine(Machine.DataDirectory, name), Path.Combine(Machine.DataDirectory, "control"));
        AtomicFile.Write(isMoved ? path + ".first" : path, "kept"u8, durable: true);
        if (isMoved)
        {
            AtomicFile.Move(path + ".first", path);
        }

        // The journal may happen to record the name of this file, but its content stays in memory.
        AtomicFile.Write(control, "lost"u8, durable: false);
        await MachinePower.CutWithDisksAsync([Machine], Cancelled);

        Assert.Equal("kept", await File.ReadAllTextAsync(path, Cancelled));
        Assert.Equal("", File.Exists(control) ? await File.ReadAllTextAsync(control, Cancelled) : "");
    }

    [Fact]
    public async Task A_disk_that_is_full_or_has_failed_refuses_writes_until_the_machine_is_revived()
    {
        await Machine.Disk.FillAsync(Cancelled);
        Assert.Contains("No space left", (await Assert.ThrowsAsync<LabException>(() => RunAsync("cp /bin/sh file"))).Message, StringComparison.Ordinal);
        await Machine.ReviveAsync(Cancelled);
        await RunAsync("cp /bin/sh file");

        await Machine.Disk.FailAsync(Cancelled);
        Assert.Contains("Read-only", (await Assert.ThrowsAsync<LabException>(() => RunAsync("cp /bin/sh other"))).Message, StringComparison.Ordinal);
        await Machine.ReviveAsync(Cancelled);
        Assert.Equal("from before", await RunAsync("cp /bin/sh other; cat before"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_disk_that_is_slow_or_stalled_holds_a_writer_up_until_it_is_mended(bool stalled)
    {
        await (stalled ? Machine.Disk.StallAsync(Cancelled) : Machine.Disk.SlowDownAsync(2, Cancelled));

        // At two writes a second they would take longer than anybody waits here.
        var writes = RunAsync("dd if=/dev/zero of=file bs=4k count=150 oflag=direct conv=fsync");
        await WriterHangsAsync();
        Assert.False(writes.IsCompleted);

        await Machine.ReviveAsync(Cancelled);
        await writes.WaitAsync(Eventually.Limit, Cancelled);
    }

    [Fact]
    public async Task Removal_leaves_no_mount_and_no_loop_device_even_of_a_disk_that_stalls()
    {
        await Neighbour.PowerOnAsync(Cancelled);
        Assert.Contains(_folder, await LoopDevicesAsync(), StringComparison.Ordinal);
        await Machine.Disk.StallAsync(Cancelled);
        var writes = Machine.TryRunAsync(["dd", "if=/dev/zero", $"of={Machine.DataDirectory}/file", "count=1"], Cancelled);
        await WriterHangsAsync();

        await _lab.RemoveAsync(Cancelled);

        await writes;
        Assert.DoesNotContain(_folder, await File.ReadAllTextAsync("/proc/self/mountinfo", Cancelled), StringComparison.Ordinal);
        await Eventually.HoldsAsync(async () => !(await LoopDevicesAsync()).Contains(_folder, StringComparison.Ordinal), "the loop device is free");
    }

    [Fact]
    public async Task The_hosts_disk_is_never_taken_for_that_of_a_machine()
    {
        Directory.CreateDirectory(Neighbour.DataDirectory);

        Assert.Contains("is on the host's disk", (await Assert.ThrowsAsync<LabException>(() => Neighbour.Disk.StallAsync(Cancelled))).Message, StringComparison.Ordinal);
        Assert.Contains("is on the host's disk", Assert.Throws<LabException>(Neighbour.Disk.LosePower).Message, StringComparison.Ordinal);
    }

    private static Task<string> LoopDevicesAsync() => HostCommand.RunAsync("losetup", ["--all"], Cancelled);

    // Seen several times, for one that is at work waits for its disk now and then too.
    private async Task WriterHangsAsync()
    {
        var seen = 0;
        await Eventually.HoldsAsync(async () => (await Machine.TryRunAsync(["pgrep", "--runstates", "D", "^dd$"], Cancelled)).ExitCode == 0 && ++seen == 5, "the writer hangs");
    }

    private Task<string> RunAsync(string script) => Machine.RunAsync(["/bin/sh", "-ec", $"cd \"$0\"; {script}", Machine.DataDirectory], Cancelled);
}
