using Trireme.Cluster.Reboots;
using Trireme.Cluster.Watchdogs;
using Trireme.Lab.Machines;
using Trireme.TestKit;

namespace Trireme.Lab.Tests.Machines;

/// <summary>A test that leaves its machine off has that machine to itself.</summary>
public sealed class WatchdogTimerTests(SmallLab fixture) : IClassFixture<SmallLab>
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_hung_machine_is_reset_and_resuming_it_boots_it()
    {
        var machine = fixture.Lab.Machine("server-1");
        await machine.FreezeAsync(Cancelled);

        await StarveAsync("server-1");
        await machine.SignalAsync(null, ComponentSignal.Continue, Cancelled);

        Assert.False(machine.WasReset);
        Assert.Equal("server-1", await machine.RunAsync(["hostname"], Cancelled));
    }

    [Fact]
    public async Task Powering_off_cancels_the_boot_after_a_reset()
    {
        var machine = fixture.Lab.Machine("server-2");
        await StarveAsync("server-2");

        await machine.PowerOffAsync(Cancelled);

        await TimerEndsAsync("server-2");
        await Assert.ThrowsAsync<LabException>(() => machine.ThawAsync(Cancelled));
    }

    [Fact]
    public async Task The_timer_ends_with_its_machine_and_then_cannot_be_fed()
    {
        var machine = fixture.Lab.Machine("server-3");
        using var watchdog = new LabWatchdog(LabWatchdog.PipeIn(HostSideOf("server-3")));
        await watchdog.ArmAsync(TimeSpan.FromHours(1), Cancelled);
        watchdog.Feed();

        await machine.PowerOffAsync(Cancelled);

        await TimerEndsAsync("server-3");
        Assert.False(machine.WasReset);
        await Eventually.HoldsAsync(() => Record.Exception(watchdog.Feed) is IOException, "feeding fails");
    }

    [Fact]
    public async Task A_machine_that_asks_for_a_reboot_is_powered_off_and_boots_without_the_request()
    {
        var machine = fixture.Lab.Machine("server-1");
        var reboot = new LabReboot(HostSideOf("server-1"));
        await File.WriteAllTextAsync(reboot.RequiredFile, "", Cancelled);

        await File.WriteAllTextAsync(reboot.RequestFile, "", Cancelled);
        await Eventually.HoldsAsync(() => machine is { WasReset: true, IsOn: false }, "it is off");
        await machine.PowerOnAsync(Cancelled);

        Assert.Empty(Directory.GetFiles(reboot.Folder));
        Assert.Equal("server-1", await machine.RunAsync(["hostname"], Cancelled));
    }

    private string HostSideOf(string name) => fixture.Lab.Store.HostSideOf(fixture.Lab.Spec.Name, name);

    private async Task StarveAsync(string name)
    {
        using var watchdog = new LabWatchdog(LabWatchdog.PipeIn(HostSideOf(name)));
        watchdog.Disarm();
        await watchdog.ArmAsync(TimeSpan.FromSeconds(1), Cancelled);
        await Eventually.HoldsAsync(() => fixture.Lab.Machine(name) is { WasReset: true, IsOn: false }, "it is reset");
    }

    private Task TimerEndsAsync(string name) =>
        Eventually.HoldsAsync(
            async () =>
            {
                var processes = await HostCommand.RunAsync("ps", ["axww"], Cancelled);
                return !processes.Contains(HostSideOf(name), StringComparison.Ordinal);
            },
            "no process of the machine is left"
        );
}
