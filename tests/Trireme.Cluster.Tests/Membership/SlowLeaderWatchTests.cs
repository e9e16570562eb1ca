using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Audit.Machines;
using Trireme.Cluster.Membership;

namespace Trireme.Cluster.Tests.Membership;

public sealed class SlowLeaderWatchTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly FakeEtcdMembers _members = new(FakeEtcdMembers.Member(1), FakeEtcdMembers.Member(2, leads: true), FakeEtcdMembers.Member(3));
    private readonly SlowLeaderWatch _watch;
    private double _seconds;
    private int _count;

    public SlowLeaderWatchTests() => _watch = new(() => _members, () => new("000000000002", new Uri("https://10.0.0.2:2380")), _time, NullLogger.Instance);

    private ulong Leader => _members.Members.Single(m => m.Status!.IsLeader).Id;

    [Fact]
    public async Task A_leader_whose_disk_stays_slow_hands_over_to_the_next_and_not_again_at_once()
    {
        await SyncsTakeAsync(0.002, 0.3, 0.002, 0.3, 0.09);
        Assert.Equal(2ul, Leader);

        await SyncsTakeAsync(0.3, 0.3);
        Assert.Equal(3ul, Leader);

        await _members.MoveLeaderAsync(2, TestContext.Current.CancellationToken);
        await SyncsTakeAsync(0.3, 0.3, 0.3);
        Assert.Equal(2ul, Leader);

        _time.Advance(SlowLeaderWatch.Rest);
        await SyncsTakeAsync(0.3);
        Assert.Equal(3ul, Leader);
    }

    [Theory]
    [InlineData(2000, 0.002, 10)]
    [InlineData(2000, 0.05, 2)]
    [InlineData(100, 0.002, 2)]
    public async Task Only_a_leader_with_few_and_fast_syncs_is_scraped_rarely(int milliseconds, double mean, int period)
    {
        await SyncsTakeAsync(0.002);
        _time.Advance(TimeSpan.FromMilliseconds(milliseconds));
        await SyncsTakeAsync(mean);

        Assert.Equal(TimeSpan.FromSeconds(period), _watch.Period);
    }

    private async Task SyncsTakeAsync(params double[] means)
    {
        foreach (var mean in means)
        {
            (_seconds, _count) = (_seconds + (mean * 10), _count + 10);
            await _watch.LookAsync(
                new MetricsText($"etcd_disk_wal_fsync_duration_seconds_sum {_seconds}\netcd_disk_wal_fsync_duration_seconds_count {_count}\n"), TestContext.Current.CancellationToken);
        }
    }
}
