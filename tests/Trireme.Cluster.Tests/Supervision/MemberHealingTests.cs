using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Supervision.Datastore;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class MemberHealingTests
{
    /// <summary>The store has a voter less meanwhile: the hour for which a bad disk is left alone is not for this.</summary>
    [Fact]
    public async Task A_join_that_is_interrupted_is_taken_up_also_soon_after_another()
    {
        using var folder = new TempDirectory();
        using var stop = new CancellationTokenSource();
        var (directory, time) = (new MachineDirectory(folder.Path), new FakeTimeProvider());
        var healing = new MemberHealing(
            directory, new EndpointBook(directory, NullLogger.Instance), () => throw new NotSupportedException(),
            () => ["sh", "-c", "rm \"$0\"", directory.EtcdRejoining], null, time, NullLogger.Instance);
        var watching = healing.WatchStartsAsync(() => null, stop.Token);

        for (var round = 0; round < 2; round++)
        {
            await File.WriteAllTextAsync(directory.EtcdRejoining, "", stop.Token);

            // At this pace no hour passes before the limit.
            await Eventually.HoldsAsync(
                () =>
                {
                    time.Advance(TimeSpan.FromSeconds(1));
                    return !File.Exists(directory.EtcdRejoining);
                },
                "the member has joined");
        }

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching);
    }
}
