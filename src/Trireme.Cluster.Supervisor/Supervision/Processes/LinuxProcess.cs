using System.ComponentModel;
using System.Globalization;
using System.Runtime.InteropServices;
using Trireme.Cluster.Engines;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Processes;

/// <summary>A process as the kernel names it: a process id is reused, id and start time together are not.</summary>
/// <param name="Pid">Process id.</param>
/// <param name="StartTime">Clock ticks since boot at which it started (field 22 of <c>/proc/PID/stat</c>).</param>
internal readonly record struct LinuxProcess(int Pid, long StartTime)
{
    private const int PidfdOpen = 434; // the same number on every architecture
    private const short PollIn = 1;
    private const int Interrupted = 4;
    private const int NoHang = 1; // WNOHANG

    /// <summary>The process with this id, or null when there is none or it has ended and only waits to be reaped.</summary>
    public static LinuxProcess? Find(int pid) => ProcessStat.Read(pid) is { State: not 'Z' } stat ? new LinuxProcess(pid, stat.StartTime) : null;

    /// <summary>This process, as text. It stays the same when it executes another program.</summary>
    public static string Current => Find(Environment.ProcessId)?.ToString() ?? "";

    /// <summary>Gives all threads of this process a priority (nice(2)), where the kernel allows it; those that come later inherit it.</summary>
    public static void SetOwnNice(int nice)
    {
        foreach (var thread in Directory.EnumerateDirectories("/proc/self/task"))
        {
            _ = Libc.SetPriority(0, int.Parse(Path.GetFileName(thread), CultureInfo.InvariantCulture), nice);
        }
    }

    /// <summary>Whether this very process still runs (or is stopped).</summary>
    public bool IsAlive => Find(Pid) == this;

    /// <summary>Whether it was stopped by SIGSTOP.</summary>
    public bool IsStopped => ProcessStat.Read(Pid) is { State: 'T' };

    /// <summary>Whether it runs another program than the one that is in a file by now.</summary>
    /// <remarks>By content: the file that it was started from may be gone, or be another.</remarks>
    public bool RunsOther(string program)
    {
        var image = $"/proc/{Pid}/exe";
        return !ProcessLauncher.IsPreparing(this)
            && new FileInfo(image).LinkTarget != program
            && KnownDigests.Differ(image, program);
    }

    /// <summary>Whether it was started without this value of a variable; false if that cannot be read.</summary>
    public bool Lacks(string variable, string value)
    {
        try
        {
            return !ProcessLauncher.IsPreparing(this)
                && File.ReadAllText($"/proc/{Pid}/environ") is { Length: > 0 } environment
                && !environment.Split('\0').Contains($"{variable}={value}");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Sends a signal to this very process; false when it is gone.</summary>
    /// <exception cref="Win32Exception">It exists and may not be signalled.</exception>
    public bool Send(Signal signal)
    {
        if (!IsAlive)
        {
            return false;
        }

        if (Libc.Kill(Pid, (int)signal) == 0)
        {
            return true;
        }

        var error = Marshal.GetLastPInvokeError();
        return error == 3 ? false : throw new Win32Exception(error);
    }

    /// <summary>Completes when the process has ended, however it is related to this one.</summary>
    /// <remarks>Occupies a thread while waiting: meant for the handful of processes that a restarted supervisor finds running.</remarks>
    public Task WaitForExitAsync()
    {
        var process = this;
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        new Thread(() =>
        {
            process.WaitForExit();
            done.SetResult();
        })
        {
            IsBackground = true,
            Name = $"wait-{Pid}",
        }.Start();
        return done.Task;
    }

    private void WaitForExit()
    {
        var descriptor = (int)Libc.SystemCall(PidfdOpen, Pid, 0);
        if (descriptor < 0)
        {
            return; // gone already; kernels before 5.3, which have no pidfd, are not supported
        }

        try
        {
            var poll = new PollDescriptor(descriptor, PollIn);
            while (IsAlive)
            {
                if (Libc.Poll(ref poll, 1, -1) < 0 && Marshal.GetLastPInvokeError() != Interrupted)
                {
                    return;
                }
            }
        }
        finally
        {
            _ = Libc.Close(descriptor);
        }
    }

    /// <summary>Lets the kernel forget this process, which has ended. For those that this one started when it was another program: nobody else waits for them.</summary>
    public void Reap() => _ = Libc.WaitPid(Pid, 0, NoHang);
}
