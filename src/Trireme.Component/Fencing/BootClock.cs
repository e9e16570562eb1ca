using System.ComponentModel;
using System.Runtime.InteropServices;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Component.Fencing;

/// <summary>CLOCK_BOOTTIME: shared by a machine's processes, never stepped, and running during suspend.</summary>
public static partial class BootClock
{
    private const int BootTime = 7;

    public static TimeSpan Now() =>
        Libc.GetTime(BootTime, out var now) == 0
            ? new TimeSpan((now.Seconds * TimeSpan.TicksPerSecond) + (now.Nanoseconds / TimeSpan.NanosecondsPerTick))
            : throw new Win32Exception(Marshal.GetLastPInvokeError());

    /// <summary>Identifies this boot. It includes PID 1's start time, as containers share the kernel's ID.</summary>
    public static string ReadBootId()
    {
        var started = ProcessStat.Read(1)?.StartTime ?? throw new IOException("Cannot read /proc/1/stat.");
        return $"{File.ReadAllText("/proc/sys/kernel/random/boot_id").Trim()}-{started}";
    }
}
