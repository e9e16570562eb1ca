using System.Runtime.CompilerServices;
using Microsoft.Extensions.Time.Testing;
using Trireme.Component.Lifetime;
using Trireme.TestKit;

namespace Trireme.Component.Tests.Lifetime;

public sealed class HeapTrimmerTests
{
    [Fact]
    public async Task What_a_burst_left_behind_is_given_back_once_the_process_is_quiet()
    {
        var time = new FakeTimeProvider();
        using var stop = new CancellationTokenSource();
        var running = new HeapTrimmer(time).RunAsync(stop.Token);
        var garbage = Burst();

        await Eventually.HoldsAsync(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(5));
                return !garbage.IsAlive;
            },
            "the garbage is gone");

        await stop.CancelAsync();
        await running;
    }

    [Theory]
    [InlineData(20, 0.5, true)]
    [InlineData(20, 4, false)]
    [InlineData(1, 4, true)]
    public void A_process_with_work_is_not_paused_on_a_saturated_machine(int newMiB, double load, bool expected) =>
        Assert.Equal(expected, HeapTrimmer.MayPause(newMiB << 20, 100 << 20, load));

    /// <summary>Uses memory that only a full collection gives back.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference Burst()
    {
        var memory = new byte[256 << 20];
        Array.Fill(memory, (byte)1);
        return new WeakReference(memory);
    }
}
