using System.Diagnostics;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.VirtualIp;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.VirtualIp;

public sealed class KeepalivedWatchdogTests : IAsyncLifetime
{
    private readonly TempDirectory _folder = new();
    private readonly FakeTimeProvider _time = new();
    private readonly KeepalivedWatchdog _watchdog;
    private readonly Process _script;
    private int _reloads;

    public KeepalivedWatchdogTests()
    {
        File.WriteAllText(Beat, "0");
        File.WriteAllText(_folder["script"], KeepalivedWatchdog.Script(Beat, Pipe));
        _watchdog = new KeepalivedWatchdog(Pipe, () => _reloads++, _time, NullLogger.Instance);
        _script = Process.Start("bash", [_folder["script"]]);
    }

    private string Beat => _folder["it's a $(beat)"];

    private string Pipe => _folder["it's a $(pipe)"];

    public async ValueTask InitializeAsync() =>
        await Eventually.HoldsAsync(() => _watchdog.Feed() == WatchdogState.Running, "the script runs");

    [Fact]
    public Task The_script_fails_the_file_when_pulses_stop() =>
        Eventually.HoldsAsync(() => File.ReadAllText(Beat) == "1", "the file fails");

    [Fact]
    public async Task The_script_fails_the_file_that_the_previous_release_deletes_when_it_stops()
    {
        File.Delete(Beat);
        await Eventually.HoldsAsync(
            () => _watchdog.Feed() == WatchdogState.Running && File.Exists(Beat) && File.ReadAllText(Beat) == "1",
            "the file fails"
        );
    }

    [Fact]
    public async Task A_killed_script_is_requested_again_every_ten_seconds_and_is_soon_missing()
    {
        _script.Kill();
        await _script.WaitForExitAsync(TestContext.Current.CancellationToken);
        _time.Advance(TimeSpan.FromSeconds(10));
        _reloads = 0;

        Assert.Equal((WatchdogState.Starting, 1), (_watchdog.Feed(), _reloads));
        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal((WatchdogState.Missing, 1), (_watchdog.Feed(), _reloads));
        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal((WatchdogState.Missing, 2), (_watchdog.Feed(), _reloads));
    }

    public async ValueTask DisposeAsync()
    {
        _script.Kill();
        await _script.WaitForExitAsync(CancellationToken.None);
        _script.Dispose();
        _watchdog.Dispose();
        _folder.Dispose();
    }
}
