using System.Net;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Supervision;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Membership;

public sealed class StoreTimingTests
{
    [Theory]
    [InlineData(5, 1, 100, 1000)]
    [InlineData(180, 1, 100, 2000)]
    [InlineData(5, 130, 150, 1500)]
    [InlineData(9000, 9000, 250, 10_000)]
    public void Patience_grows_with_disk_and_distance_within_bounds(int disk, int roundTrip, int heartbeat, int election) =>
        Assert.Equal(new StoreTiming(heartbeat, election), StoreTiming.For(TimeSpan.FromMilliseconds(disk), TimeSpan.FromMilliseconds(roundTrip)));

    [Fact]
    public async Task What_was_measured_reaches_the_member_also_after_a_restart()
    {
        using var folder = new TempDirectory();
        var directory = new MachineDirectory(folder.Path);
        var slow = new FakeTimeProvider { AutoAdvanceAmount = TimeSpan.FromMilliseconds(300) };
        new KnownEndpoints { StoreTiming = await StoreTiming.MeasureAsync(directory, [], slow, TestContext.Current.CancellationToken) }.Save(directory);

        var config = new MachineConfig { Name = "a", AdvertiseAddress = IPAddress.Loopback };
        var components = new MachineComponents(directory, config, KnownEndpoints.Load(directory), Programs.Detect(new EngineChoice(null, EngineFolder.Of(config))));
        Assert.Contains("--heartbeat-interval 100 --election-timeout 3000", string.Join(' ', components.Spec(MachineComponents.Etcd).Arguments));
    }
}
