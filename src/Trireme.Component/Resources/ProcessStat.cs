using System.Globalization;

namespace Trireme.Component.Resources;

/// <summary>The fields of proc_pid_stat(5) that Trireme uses.</summary>
/// <param name="State">For example <c>R</c> for runnable, or <c>Z</c> for ended but not yet reaped.</param>
/// <param name="CpuTicks">Clock ticks spent in user and kernel mode.</param>
/// <param name="StartTime">Clock ticks from the boot to its start.</param>
public readonly record struct ProcessStat(char State, long CpuTicks, long StartTime)
{
    // Counted from the state, which is field 3 in the manual.
    private const int UserTimeField = 11;
    private const int SystemTimeField = 12;
    private const int StartTimeField = 19;

    /// <summary>Null if the process is gone.</summary>
    public static ProcessStat? Read(int pid) => Read($"/proc/{pid}");

    /// <summary>Reads the directory of a process or of a thread. Null if that is gone.</summary>
    public static ProcessStat? Read(string directory)
    {
        // The program's name is in parentheses, and may itself contain spaces and parentheses.
        var fields = KernelFile.Text($"{directory}/stat").Split(") ")[^1].Split(' ');
        return
            fields is [[var state], ..]
            && Number(UserTimeField) is { } user
            && Number(SystemTimeField) is { } system
            && Number(StartTimeField) is { } startTime
            ? new(state, user + system, startTime)
            : null;

        long? Number(int field) =>
            long.TryParse(fields.ElementAtOrDefault(field), CultureInfo.InvariantCulture, out var value) ? value : null;
    }
}
