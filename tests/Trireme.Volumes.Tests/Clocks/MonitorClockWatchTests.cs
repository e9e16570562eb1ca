using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Clocks;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Volumes.Tests.Members;

namespace Trireme.Volumes.Tests.Clocks;

public sealed class MonitorClockWatchTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_monitor_with_a_wrong_clock_stays_in_reserve_until_the_others_need_it()
    {
        await using var cluster = new TestStorageCluster([CephDaemon.Monitor]);
        using var first = WatchOf("a", new HourBehind());
        using var second = WatchOf("b", TimeProvider.System);
        using var third = WatchOf("c", TimeProvider.System);
        await cluster.RequestAsync(settings => settings);
        await cluster.UntilAsync("all are clients", () => cluster.Machines.Keys.All(IsClient));

        await UntilQuorumAsync("b c", () =>
            cluster.Settings.Message?.Contains("behind", StringComparison.Ordinal) == true
        );
        Assert.StartsWith(
            "The monitor of a is stopped because its clock was 3",
            cluster.Settings.Message,
            StringComparison.Ordinal
        );

        var later = new FakeTimeProvider();
        var leader = cluster.NewLeader(later);
        await leader.RoundAsync(Token);
        later.Advance(TimeSpan.FromMinutes(11));
        await leader.RoundAsync(Token);
        Assert.Equal(3, (await CephMaps.ReadAsync(cluster.Ceph, Token)).Monitors.Length);

        cluster.Lose("c");
        await UntilQuorumAsync("a b", () => cluster.ReportOf("a")!.MonitorHold is null);

        MonitorClockWatch WatchOf(string name, TimeProvider time) =>
            new(cluster.Machines[name].Ceph, name, time, NullLogger.Instance);

        bool IsClient(string name) => cluster.ReportOf(name) is { IsClient: true };

        Task UntilQuorumAsync(string names, Func<bool> condition) =>
            cluster.UntilAsync($"the quorum is {names}", async () =>
            {
                await Task.WhenAll(first.RoundAsync(), second.RoundAsync(), third.RoundAsync());
                Assert.Null(second.HoldCause ?? third.HoldCause);
                cluster.Machines["a"].IsMonitorHeld = first.HoldCause is not null;
                return condition()
                    && string.Join(' ', (await CephMaps.ReadAsync(cluster.Ceph, Token)).Quorum.Order()) == names;
            });
    }

    private sealed class HourBehind : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddHours(-1);
    }
}
