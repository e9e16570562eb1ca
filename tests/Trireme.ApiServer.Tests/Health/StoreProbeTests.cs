using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Health;
using Trireme.Component.Metrics;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Health;

public sealed class StoreProbeTests
{
    [Fact]
    public async Task A_probe_survives_whatever_the_store_throws_and_says_so()
    {
        await using var inner = new InMemoryStore();
        var store = new UnreliableStore(inner) { AnswersGoOn = Task.FromException(new InvalidOperationException("broken")) };
        var probe = new StoreProbe(store, new MetricsRegistry(), new FakeTimeProvider(), NullLogger<StoreProbe>.Instance);
        using var stop = new CancellationTokenSource();
        var running = probe.RunAsync(stop.Token);

        Assert.Equal("broken", probe.Check.Check());
        Assert.False(running.IsCompleted);
        await stop.CancelAsync();
        await running;
    }

    [Theory]
    [InlineData(1000, 2000)] // one second after the last change
    [InlineData(1300, 2300)]
    [InlineData(9000, 5000)] // changes never replace the probe for long
    public async Task Changes_postpone_the_probe(int lastChangeAt, int probeAt)
    {
        await using var inner = new InMemoryStore();
        var (store, time, now) = (new UnreliableStore(inner), new FakeTimeProvider(), 0);
        var probe = new StoreProbe(store, new MetricsRegistry(), time, NullLogger<StoreProbe>.Instance)
        {
            SinceLastChange = () => TimeSpan.FromMilliseconds(Math.Max(0, now - lastChangeAt)),
        };
        using var stop = new CancellationTokenSource();
        var running = probe.RunAsync(stop.Token);

        store.IsDown = true;
        while (probe.Check.Check() is null && now < 10_000)
        {
            now += 100;
            time.Advance(TimeSpan.FromMilliseconds(100));
        }

        Assert.Equal(probeAt, now);

        // Only a probe ends a failure, and changes do not postpone that one.
        store.IsDown = false;
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Null(probe.Check.Check());
        await stop.CancelAsync();
        await running;
    }
}
