using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.VirtualIp;
using Trireme.Component.Kernel;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.VirtualIp;

public sealed class VirtualIpBeatTests
{
    [Fact]
    public async Task The_arp_rules_and_the_silent_address_are_restored()
    {
        using var machine = new NetworkNamespace();
        using var kernel = machine.Within(() => KernelMonitor.Open(true, NullLogger.Instance));
        var silent = new SilentAddress(IPAddress.Parse("10.9.9.9"), IPAddress.Parse("10.9.0.1"), kernel, TimeProvider.System, NullLogger.Instance);
        var token = TestContext.Current.CancellationToken;
        foreach (var beat in new Func<Task>[] { () => silent.RemoveAsync(token), () => silent.AddAsync(token) })
        {
            await machine.RunWithinAsync(beat);
            var before = State();

            machine.Inside("nft", $"flush table arp {NeighbourRules.Table}").Succeeded();
            machine.Ip("address flush dev lo scope global");
            Assert.NotEqual(before, State());
            await machine.RunWithinAsync(beat);

            Assert.Equal(before, State());
        }

        string State() => machine.Inside("nft", "list ruleset").Succeeded() + machine.Inside("ip", "address").Succeeded();
    }

    [Fact]
    public async Task A_store_that_is_slow_for_all_moves_nothing_and_a_server_that_may_be_better_elsewhere_does()
    {
        using var machine = new NetworkNamespace();
        using var folder = new TempDirectory();
        using var stop = new CancellationTokenSource();
        var pool = new BackendPool(new Random(1));
        pool.Update([IPEndPoint.Parse("10.9.0.1:6443"), IPEndPoint.Parse("10.9.0.2:6443")]);
        pool.Backends[0].Report(false);
        pool.Backends[1].Report(false);
        var silent = new SilentAddress(IPAddress.Parse("10.9.9.9"), IPAddress.Parse("10.9.0.1"), KernelMonitor.Disabled, TimeProvider.System, NullLogger.Instance);
        var time = new FakeTimeProvider();
        using var watchdog = new KeepalivedWatchdog(folder["pulse"], () => { }, time, NullLogger.Instance);
        var running = machine.RunWithinAsync(() => new VirtualIpBeat(folder["beat"], pool, silent, watchdog, () => false, time).RunAsync(stop.Token));

        await Eventually.HoldsAsync(() => File.Exists(folder["beat"]), "it beats");
        Assert.Equal("0", await File.ReadAllTextAsync(folder["beat"], stop.Token));

        // Past the start, so that only the change of health can wake the loop.
        File.Delete(folder["beat"]);
        time.Advance(TimeSpan.FromSeconds(3));
        pool.Backends[1].Report(true);
        await Eventually.HoldsAsync(() => File.Exists(folder["beat"]), "it beats again");
        pool.Backends[1].ReportRefused();
        await Eventually.HoldsAsync(() => File.ReadAllText(folder["beat"]) == "1", "it lets go");
        await stop.CancelAsync();
        await Task.WhenAny(running);
    }

    [Fact]
    public async Task At_rest_only_pulses_are_sent_and_without_a_watchdog_the_address_is_given_up()
    {
        using var machine = new NetworkNamespace();
        using var folder = new TempDirectory();
        using var stop = new CancellationTokenSource();
        var pool = new BackendPool(new Random(1));
        pool.Update([IPEndPoint.Parse("10.9.0.1:6443")]);
        pool.Backends[0].Report(true);
        machine.Inside("mkfifo", folder["pulse"]).Succeeded();
        await using var pipe = new FileStream(folder["pulse"], FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite, bufferSize: 0);
        await File.WriteAllTextAsync(folder["beat"], "0", stop.Token);
        File.SetLastWriteTimeUtc(folder["beat"], DateTime.UnixEpoch);
        var time = new FakeTimeProvider();
        var reloads = 0;
        var silent = new SilentAddress(IPAddress.Parse("10.9.9.9"), IPAddress.Parse("10.9.0.1"), KernelMonitor.Disabled, TimeProvider.System, NullLogger.Instance);
        using var watchdog = new KeepalivedWatchdog(folder["pulse"], () => reloads++, time, NullLogger.Instance);
        var running = machine.RunWithinAsync(() => new VirtualIpBeat(folder["beat"], pool, silent, watchdog, () => false, time).RunAsync(stop.Token));

        var pulses = pipe.ReadExactlyAsync(new byte[5], stop.Token).AsTask();
        await Eventually.HoldsAsync(() => AfterATick(pulses.IsCompleted), "pulses arrive");
        Assert.Equal(DateTime.UnixEpoch, File.GetLastWriteTimeUtc(folder["beat"]));
        Assert.Equal(0, reloads);

        pipe.Close();
        await Eventually.HoldsAsync(() => AfterATick(File.ReadAllText(folder["beat"]) == "1"), "it lets go");
        Assert.NotEqual(0, reloads);
        await stop.CancelAsync();
        await running;

        bool AfterATick(bool holds)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return holds;
        }
    }

    [Fact]
    public async Task An_announcement_carries_the_current_hardware_address()
    {
        using var machine = new NetworkNamespace();
        using var client = new NetworkNamespace();
        machine.Connect("10.9.0.2/24", client, "10.9.0.1/24");
        client.Ip("neighbour add 10.9.0.100 dev eth0 lladdr 02:00:00:00:00:09 nud stale");
        using var socket = new AnnouncementSocket("eth0");
        foreach (var hardware in new[] { "02:00:00:00:00:01", "02:00:00:00:00:02" })
        {
            machine.Ip($"link set eth0 address {hardware}");
            await Eventually.HoldsAsync(() => AnnounceAndList().Contains(hardware, StringComparison.Ordinal), "the client hears it");
        }

        string AnnounceAndList()
        {
            machine.Within(() =>
            {
                socket.Announce(IPAddress.Parse("10.9.0.100"));
                return true;
            });
            return client.Inside("ip", "neighbour show 10.9.0.100").Succeeded();
        }
    }
}
