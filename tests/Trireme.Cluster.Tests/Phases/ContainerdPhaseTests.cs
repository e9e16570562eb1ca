using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Phases;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Phases;

public sealed class ContainerdPhaseTests
{
    [Fact]
    public async Task The_import_waits_minutes_for_a_slow_containerd()
    {
        using var temporary = new TempDirectory();
        PrivateFile.Write(temporary["images.tar"], "");
        var time = new FakeTimeProvider();
        var config = new MachineConfig { Name = "slow", AdvertiseAddress = IPAddress.Loopback };
        using var context = new PhaseContext(new(temporary["machine"]), config, NullLoggerFactory.Instance, time)
        {
            ImageArchive = temporary["images.tar"],
        };
        var start = time.GetTimestamp();

        var import = ContainerdPhase.Images().Run(context, TestContext.Current.CancellationToken);
        while (!import.IsCompleted)
        {
            await Task.Run(() => time.Advance(TimeSpan.FromSeconds(1)), TestContext.Current.CancellationToken);
        }

        var error = await Assert.ThrowsAsync<PhaseException>(() => import);
        Assert.Contains("containerd is not running", error.Message, StringComparison.Ordinal);
        Assert.True(time.GetElapsedTime(start) > TimeSpan.FromMinutes(3));
    }
}
