using System.Globalization;
using Trireme.Cluster.Watchdogs;

namespace Trireme.Lab.Machines;

/// <summary>The lab's side of a <see cref="LabWatchdog"/>: a shell outside the machine that resets it.</summary>
/// <remarks>
/// The shell blocks on the pipe, so it uses no CPU until the machine arms it. The parent of the machine's PID 1 holds
/// the pipe open on descriptor 9, so the shell ends with the machine, however that ends.
/// </remarks>
internal sealed class WatchdogTimer(string hostSide)
{
    /// <summary>Shell line for PID 1, whose children must not inherit the pipe.</summary>
    public const string ClosePipeScript = "exec 9>&-";

    // Longer than a takeover, as the boot of most real servers is.
    private const int BootSeconds = 45;
    private const int RebootSeconds = 3;

    private readonly string _pipe = LabWatchdog.PipeIn(hostSide);
    private readonly string _script = Path.Combine(hostSide, "watchdog.sh");
    private readonly string _log = Path.Combine(hostSide, "watchdog.log");
    private readonly string _resetFile = Path.Combine(hostSide, "reset.pid");

    /// <summary>Whether it has reset the machine, which has not been powered on or off since.</summary>
    public bool HasFired => File.Exists(_resetFile);

    /// <summary>Shell line with which PID 1 has the machine powered off and on.</summary>
    public string RebootScript => $"""echo reboot > "{_pipe}" """;

    /// <summary>Shell line with which PID 1 has the machine powered off.</summary>
    public string PowerOffScript => $"""echo off > "{_pipe}" """;

    /// <summary>Shell line that comes before the start of the machine.</summary>
    public string OpenPipeScript => $"""rm -f "{_pipe}"; mkfifo -m 600 "{_pipe}"; exec 9<> "{_pipe}" """;

    /// <summary>Shell line that directly follows the start of the machine in the background.</summary>
    public string StartScript => $"""setsid /bin/sh "{_script}" $! < "{_pipe}" >> "{_log}" 2>&1 9>&- &""";

    /// <summary>Writes the timer's script, given the machine's lock file and the shell lines for each step.</summary>
    public void Prepare(string lockFile, string disconnect, string powerCut, string powerOn)
    {
        // A new file, because the previous shell may still be reading the old one.
        File.Delete(_script);
        File.WriteAllText(
            _script,
            $$"""
            seconds=0
            while :; do
              while [ "$seconds" = 0 ]; do read -r seconds || exit 0; done
              case "$seconds" in reboot | off) break ;; esac
              seconds=$(timeout --foreground "$seconds" /bin/sh -c 'read -r line && echo "$line"') || break
            done
            # The pipe has closed, the time is up or the machine reboots. In the first case it no longer runs.
            running() { init=; read -r init rest < "/proc/$1/task/$1/children"; [ -n "$init" ]; } 2> /dev/null
            running "$1" || exit 0
            {
              flock 8
              running "$1" || exit 0
              [ "$seconds" = off ] || echo $$ > "{{_resetFile}}"
              {{disconnect}}
              {{powerCut}}
            } 8< "{{lockFile}}" || exit 1
            if [ "$seconds" = off ]; then
              echo "$(date -u +%FT%TZ) the machine powered itself off"
              exit 0
            elif [ "$seconds" = reboot ]; then
              echo "$(date -u +%FT%TZ) the machine shut down to reboot"
              sleep {{RebootSeconds}}
            else
              echo "$(date -u +%FT%TZ) the watchdog was not fed and reset the machine"
              sleep {{BootSeconds}}
            fi
            [ "$(cat "{{_resetFile}}")" = $$ ] && exec {{powerOn}} < /dev/null

            """
        );
    }

    /// <summary>Cancels the boot that follows a reset. The caller holds the machine's lock.</summary>
    public async Task CancelBootAsync(CancellationToken cancellationToken)
    {
        if (!HasFired)
        {
            return;
        }

        var text = await File.ReadAllTextAsync(_resetFile, cancellationToken);
        if (int.TryParse(text, CultureInfo.InvariantCulture, out var shell))
        {
            // By now the ID may belong to another program, or to the command that boots the machine.
            await HostCommand.TryShellAsync(
                $"""grep -qzxF "{_script}" /proc/{shell}/cmdline && kill -KILL -{shell}""",
                cancellationToken
            );
        }

        File.Delete(_resetFile);
    }
}
