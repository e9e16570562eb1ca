using System.Globalization;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Component.Lifetime;

/// <summary>Gives back to the machine what a burst of work left behind, once the process is quiet.</summary>
/// <remarks>
/// The runtime collects when much is new. A process that was busy and has little to do since then may keep many times what it needs for hours.
/// </remarks>
public sealed class HeapTrimmer(TimeProvider time)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(5);

    // Most new memory within an interval. A full collection stops the process for a moment, which nobody notices where little is done.
    private const long QuietBytes = 64 << 20;

    // From this size on that moment is a second or more, and only a process that rests has it.
    private const long LargeHeapBytes = 256 << 20;

    // Growth that is worth one, besides a quarter of what was needed: more than what the youngest generation takes between its own collections.
    private const long WorthBytes = 32 << 20;

    // A process that does next to nothing has time for a smaller gain, and one that has just come to rest after a burst for any.
    private const long RestingBytes = 4 << 20;
    private const long WorthAtRestBytes = 6 << 20;

    // Less garbage than this is not worth stopping every thread.
    private const long TrickleBytes = 4 << 20;

    /// <summary>Watches over the process until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var trimmed = Environment.WorkingSet;
        var allocated = GC.GetTotalAllocatedBytes();
        var burst = false;
        var rested = false;
        var collectedAt = allocated;
        try
        {
            while (true)
            {
                await Polling.NextAsync(s_interval, time, cancellationToken);
                var before = allocated;
                allocated = GC.GetTotalAllocatedBytes();
                var rests = allocated - before < RestingBytes;
                if (rests && rested && allocated - collectedAt <= TrickleBytes)
                {
                    continue;
                }

                rested = rests;
                var now = Environment.WorkingSet;
                trimmed = Math.Min(trimmed, now);
                var worth = !rests ? WorthBytes + (trimmed / 4) : burst ? trimmed / 32 : WorthAtRestBytes + (trimmed / 8);
                burst = !rests && (burst || allocated - before > WorthBytes);
                if (now - trimmed > worth && MayPause(allocated - before, GC.GetTotalMemory(forceFullCollection: false), LoadPerCpu()))
                {
                    GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
                    (trimmed, collectedAt) = (Environment.WorkingSet, allocated);
                }
                else if (rests && allocated - collectedAt > TrickleBytes)
                {
                    // The trickle uses the same pages again, instead of as many new ones as the processor's cache has.
                    GC.Collect(0);
                    collectedAt = allocated;
                }
            }
        }
        catch (OperationCanceledException)
        {
            // Stopping.
        }
    }

    /// <summary>A process that waits for CPU allocates little too, and its pause would last long enough to cost it a Lease.</summary>
    internal static bool MayPause(long newBytes, long heapBytes, double loadPerCpu) =>
        newBytes < RestingBytes || (newBytes < QuietBytes && heapBytes < LargeHeapBytes && loadPerCpu < 1);

    private static double LoadPerCpu() =>
        double.TryParse(KernelFile.Text("/proc/loadavg").Split(' ')[0], CultureInfo.InvariantCulture, out var load) ? load / Environment.ProcessorCount : 0;
}
