using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Supervision.Processes;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests;

/// <summary>What works goes on working when nothing can be written any more.</summary>
public sealed class FullDiskTests : IAsyncLifetime
{
    private readonly SmallDisk _disk = new();
    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
    private readonly List<(ComponentUnit Unit, Task Run)> _units = [];

    private MachineDirectory Machine => new(_disk.Path);

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    [Fact]
    public void New_servers_are_known_and_written_down_when_there_is_room_again()
    {
        var book = new EndpointBook(Machine, NullLogger.Instance);
        var now = DateTimeOffset.UnixEpoch;
        book.Change(k => k.WithApiServers([Server(1)], now));
        _disk.Fill();

        book.Change(k => k.WithApiServers([Server(2)], now));
        Assert.Equal([Server(1), Server(2)], book.Known.ApiServerAddresses());
        Assert.Equal([Server(1)], KnownEndpoints.Load(Machine).ApiServerAddresses());

        _disk.Empty();
        book.Change(k => k);
        Assert.Equal([Server(1), Server(2)], KnownEndpoints.Load(Machine).ApiServerAddresses());
    }

    [Fact]
    public async Task A_component_starts_without_pid_file_and_log_and_is_not_started_twice()
    {
        PrivateFile.CreateDirectory(Machine.Run);
        PrivateFile.CreateDirectory(Machine.Logs);
        _disk.Fill();
        var unit = new ComponentUnit(new ComponentSpec("sleeper", "/bin/sleep", ["3600"]), Machine, TimeProvider.System, NullLogger.Instance);
        _units.Add((unit, unit.RunAsync(_stop.Token)));
        await Until(() => unit.Status() is { State: ComponentStatus.Running, Pid: not null });
        Assert.Equal(0, unit.Status().Restarts);
        Assert.Null(unit.Status().LastExit);
    }

    [Fact]
    public async Task A_log_that_has_grown_makes_room()
    {
        PrivateFile.CreateDirectory(Machine.Logs);
        var log = Machine.LogOf("talker");
        await File.WriteAllBytesAsync(log, new byte[64 << 10], TestContext.Current.CancellationToken);
        _disk.Fill();
        LogFile.Rotate(log, 1);
        Assert.Equal(0, new FileInfo(log).Length);
        await File.WriteAllTextAsync(log, "it goes on", TestContext.Current.CancellationToken);
    }

    [Fact]
    public void A_file_that_finds_no_room_leaves_the_old_one_and_no_part_of_itself()
    {
        var path = Path.Combine(_disk.Path, "file");
        PrivateFile.Write(path, "old");
        _disk.Fill();
        Assert.Throws<IOException>(() => PrivateFile.Write(path, "new", durable: true));
        Assert.Equal("old", File.ReadAllText(path));
        Assert.Equal(["ballast", "file"], Directory.EnumerateFiles(_disk.Path).Select(Path.GetFileName).Order());
    }

    [Fact]
    public void What_a_supervisor_keeps_writing_is_in_memory_and_comes_back_after_a_reboot()
    {
        using var disk = new TempDirectory();
        var machine = new MachineDirectory(disk["machine"]);
        var memory = Path.Combine(_disk.Path, "trireme");
        RunDirectory.Ensure(machine, memory);
        File.WriteAllText(machine.PidFileOf("x"), "1");
        var target = Assert.Single(Directory.EnumerateDirectories(memory));
        Assert.True(File.Exists(Path.Combine(target, "x.pid")));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute, File.GetUnixFileMode(target));

        Directory.Delete(memory, recursive: true);
        RunDirectory.Ensure(machine, memory);
        File.WriteAllText(machine.PidFileOf("x"), "2");

        RunDirectory.Remove(machine);
        Assert.False(Directory.Exists(memory));
    }

    [Fact]
    public void A_machine_of_an_earlier_version_gets_it_into_memory_and_still_knows_what_runs()
    {
        using var disk = new TempDirectory();
        var machine = new MachineDirectory(disk["machine"]);
        PrivateFile.Write(machine.PidFileOf("x"), "1");
        var memory = Path.Combine(_disk.Path, "trireme");

        Assert.True(RunDirectory.TryMove(machine, memory));

        Assert.Equal(Assert.Single(Directory.EnumerateDirectories(memory)), new FileInfo(machine.Run).LinkTarget);
        Assert.Equal("1", File.ReadAllText(machine.PidFileOf("x")));
        Assert.False(RunDirectory.TryMove(machine, memory));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var (unit, run) in _units)
        {
            await unit.StopAsync(CancellationToken.None);
            await _stop.CancelAsync();
            await run.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        _stop.Dispose();
        _disk.Dispose();
    }

    private static IPEndPoint Server(int number) => new(new IPAddress([10, 0, 0, (byte)number]), Ports.ApiServer);

    private static async Task Until(Func<bool> condition)
    {
        while (!condition())
        {
            await Task.Delay(10, TestContext.Current.CancellationToken);
        }
    }
}
