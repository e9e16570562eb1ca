using Microsoft.Extensions.Time.Testing;
using Trireme.Component.Resources;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests;

public sealed class CpuStarvationTests
{
    [Theory]
    [InlineData(1000, 1, false)]
    [InlineData(1000, 10, true)]
    [InlineData(1300, 0, true)]
    [InlineData(120_000, 0, true)]
    public async Task A_late_timer_or_a_throttled_machine_is_starved_until_it_recovers(
        int tickMilliseconds,
        int throttledPeriods,
        bool isStarved
    )
    {
        using var mount = new TempDirectory();
        using var stop = new CancellationTokenSource();
        var time = new FakeTimeProvider();
        var starvation = new CpuStarvation(new Cgroup(mount.Path, IsUnified: true, ""), time);
        File.WriteAllText(mount["cpu.stat"], "nr_periods 500\nnr_throttled 100\n");

        // Without a synchronization context, each round runs within Advance.
        await Task.Run(
            async () =>
            {
                var running = starvation.RunAsync(stop.Token);
                File.WriteAllText(mount["cpu.stat"], $"nr_periods 510\nnr_throttled {100 + throttledPeriods}\n");
                time.Advance(TimeSpan.FromMilliseconds(tickMilliseconds));
                Assert.Equal(isStarved, starvation.IsStarved());

                for (var second = 0; second < 15; second++)
                {
                    time.Advance(TimeSpan.FromSeconds(1));
                }

                Assert.False(starvation.IsStarved());
                await stop.CancelAsync();
                await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            },
            TestContext.Current.CancellationToken
        );
    }
}
