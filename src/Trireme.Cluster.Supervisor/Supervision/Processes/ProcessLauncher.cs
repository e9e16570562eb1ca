using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Supervision.Processes;

/// <summary>
/// Starts components so that they do not depend on the supervisor's life: output goes straight to a file, never through a pipe, and
/// the pid file is written by the process itself before it becomes the program.
/// </summary>
internal static class ProcessLauncher
{
    private const string Shell = "/bin/sh";

    // A shell that only prepares and then becomes the program (same process id). Its built-ins do all but the priority, which is never the supervisor's by accident.
    // The pid file is written here too, so that a supervisor that dies right after the start still finds what it started; appended, because
    // truncating would leave a moment in which the file says nothing. The last line counts. Neither file may keep the program from its start: where the
    // disk takes no new log, it runs without one.
    private const string Script = """
        umask 077
        read -r _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ started _ </proc/$$/stat
        { echo "$$ $started" >>"$1"; } 2>/dev/null
        { [ "$3" = 0 ] || echo "$3" >/proc/self/oom_score_adj; } 2>/dev/null
        renice --priority "$4" -p $$ >/dev/null 2>&1
        log=$2
        { true >>"$log"; } 2>/dev/null || log=/dev/null
        exec </dev/null >>"$log" 2>&1
        shift 4
        umask 022
        exec "$@"
        """;

    private static readonly ConcurrentDictionary<int, byte> s_started = new();

    /// <summary>Whether a process was started here. .NET waits for those itself, and ends this process when somebody else has done it.</summary>
    public static bool HasStarted(LinuxProcess process) => s_started.ContainsKey(process.Pid);

    /// <summary>Starts a component. Dispose the process when it has ended.</summary>
    /// <exception cref="System.ComponentModel.Win32Exception">There is no shell.</exception>
    public static Process Start(ComponentSpec spec, string pidFile, string logFile)
    {
        foreach (var file in spec.RemovedBeforeStart)
        {
            File.Delete(file);
        }

        // A small directory of the machine's own: .NET's web host watches the whole tree below its working directory for settings.
        var start = new ProcessStartInfo(Shell) { UseShellExecute = false, WorkingDirectory = Path.GetDirectoryName(pidFile) };
        string[] arguments =
        [
            "-c", Script, "sh", pidFile, logFile, $"{spec.OomScoreAdjust}", $"{spec.Nice}", spec.Command, .. spec.Arguments,
        ];
        foreach (var argument in arguments)
        {
            start.ArgumentList.Add(argument);
        }

        // Only a component whose spec names a proxy gets one: etcd would send Raft through it.
        foreach (var name in spec.RemovedVariables.Concat(OutboundProxy.VariableNames))
        {
            start.Environment.Remove(name);
        }

        foreach (var (name, value) in spec.Environment)
        {
            start.Environment[name] = value;
        }

        var process = spec.IsIoFlusher ? IoFlusher.Start(_ => Process.Start(start)!) : Process.Start(start)!;
        s_started[process.Id] = 0;
        if (LinuxProcess.Find(process.Id) is { } started)
        {
            // The same again: whoever sees the component running must also find it in the file.
            PrivateFile.TryWrite(pidFile, Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{started.Pid} {started.StartTime}\n")));
        }

        return process;
    }

    /// <summary>Whether a process that was started here is still the shell that prepares, and has not become its program yet.</summary>
    public static bool IsPreparing(LinuxProcess process)
    {
        try
        {
            return File.ReadAllText($"/proc/{process.Pid}/cmdline").StartsWith($"{Shell}\0-c\0{Script}", StringComparison.Ordinal);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>The process that a pid file names, if it is still that process.</summary>
    public static LinuxProcess? Recall(string pidFile)
    {
        try
        {
            var parts = (File.ReadAllLines(pidFile) is [.., var last] ? last : "").Split(' ');
            if (parts.Length == 2
                && int.TryParse(parts[0], CultureInfo.InvariantCulture, out var pid)
                && long.TryParse(parts[1], CultureInfo.InvariantCulture, out var started))
            {
                var process = new LinuxProcess(pid, started);
                return process.IsAlive ? process : null;
            }
        }
        catch (IOException)
        {
            // No pid file: it never ran here.
        }

        return null;
    }
}
