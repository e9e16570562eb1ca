using Trireme.Component.Resources;

namespace Trireme.Cluster.Supervision.Processes;

/// <summary>What the threads of a process are doing.</summary>
/// <param name="IsRunnable">One runs, or waits for a CPU.</param>
/// <param name="IsBlocked">One waits in the kernel, usually for a disk.</param>
/// <param name="CpuTime">What all have used so far.</param>
internal readonly record struct ProcessActivity(bool IsRunnable, bool IsBlocked, TimeSpan CpuTime)
{
    private const int MillisecondsPerTick = 10;

    public static ProcessActivity Read(int pid)
    {
        try
        {
            var states = Directory.GetDirectories($"/proc/{pid}/task").Select(t => ProcessStat.Read(t)?.State).ToList();
            var ticks = ProcessStat.Read(pid)?.CpuTicks ?? 0;
            return new(
                states.Contains('R'),
                states.Contains('D'),
                TimeSpan.FromMilliseconds(ticks * MillisecondsPerTick)
            );
        }
        catch (IOException)
        {
            return default; // It has just exited.
        }
    }

    /// <summary>The threads that wait in the kernel. A thread's entry changes whenever it has run.</summary>
    public static List<string> ReadBlockedThreads(int pid)
    {
        try
        {
            return
            [
                .. from thread in Directory.GetDirectories($"/proc/{pid}/task")
                where ProcessStat.Read(thread) is { State: 'D' }
                let switches = KernelFile.Text($"{thread}/status").Split('\n').Where(IsSwitchCount)
                select $"{thread} {string.Concat(switches)}",
            ];
        }
        catch (IOException)
        {
            return []; // It has just exited.
        }

        static bool IsSwitchCount(string line) => line.Contains("ctxt_switches", StringComparison.Ordinal);
    }
}
