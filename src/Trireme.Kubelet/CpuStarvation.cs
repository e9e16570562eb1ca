using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Kubelet;

/// <summary>Finds out whether the whole node is short of CPU, so that a timeout says little about its target.</summary>
/// <remarks>
/// The evidence is that the kubelet's own timer is late, or that the machine is a cgroup at its quota. Pressure stall
/// information would not do: one pod that spins at its own limit raises it.
/// </remarks>
internal sealed class CpuStarvation(Cgroup machine, TimeProvider time)
{
    /// <summary>How long starvation may excuse timeouts. What is silent for longer counts as dead.</summary>
    public static readonly TimeSpan MaxExcuse = TimeSpan.FromMinutes(3);

    // Half of the scheduler's periods in one tick, at their default length.
    private const int MinThrottledPeriods = 5;

    private static readonly TimeSpan s_lateAfter = TimeSpan.FromMilliseconds(250);

    // Processes first have to work off their backlog.
    private static readonly TimeSpan s_recovery = TimeSpan.FromSeconds(15);

    // Guards the timestamps.
    private readonly Lock _lock = new();
    private (long Began, TimeSpan Length)? _pause;
    private long? _starvedAt;

    /// <summary>Whether the node is starved, or has just been.</summary>
    public bool IsStarved()
    {
        lock (_lock)
        {
            // After a freeze, the caller's timer may run before ours.
            return IsLate() || (_starvedAt is { } at && time.GetElapsedTime(at) < s_recovery);
        }
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var before = ThrottledPeriods();
        while (true)
        {
            var throttled = ThrottledPeriods();
            var pause = Polling.Align(Polling.Tick);
            lock (_lock)
            {
                var now = time.GetTimestamp();
                _starvedAt = IsLate() || throttled - before >= MinThrottledPeriods ? now : _starvedAt;
                _pause = (now, pause);
            }

            before = throttled;
            await Task.Delay(pause, time, cancellationToken);
        }
    }

    private bool IsLate() => _pause is { } pause && time.GetElapsedTime(pause.Began) - pause.Length >= s_lateAfter;

    private long? ThrottledPeriods() =>
        KernelFile.Field(KernelFile.Text(machine.FileOf("cpu", "stat")), "nr_throttled");
}
