using Microsoft.Extensions.Logging;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Whether anything would take the virtual IP from this supervisor if it hung.</summary>
internal enum WatchdogState
{
    /// <summary>The watchdog got the pulse.</summary>
    Running,

    /// <summary>It has been away only briefly. keepalived may still run the previous release's check script.</summary>
    Starting,

    /// <summary>It stays away, so the machine must not hold the address.</summary>
    Missing,
}

/// <summary>A resident script that takes the virtual IP from a hung supervisor, and the supervisor's pipe to it.</summary>
/// <remarks>
/// keepalived starts and stops the script, which starts no process at rest. When pulses stop, or the script ends, it
/// writes a failure into the file that keepalived tracks. The supervisor in turn notices a script that was killed.
/// </remarks>
/// <param name="pipePath">The FIFO that the script creates and reads.</param>
/// <param name="reload">Makes keepalived read the current configuration, which starts the script.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">The log.</param>
internal sealed class KeepalivedWatchdog(string pipePath, Action reload, TimeProvider time, ILogger logger)
    : IDisposable
{
    private const int WriteOnlyNonBlockingCloseOnExec = 1 | 0x800 | 0x80000;

    // A pulse is the number of timeouts that the script allows before the next. It counts them and not seconds, so a
    // machine that was paused as a whole has missed at most one.
    private const char Pulse = '4';
    private const char HandoverPulse = '7';
    private const string TimeoutSeconds = "1.1";

    private static readonly TimeSpan s_startTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan s_reloadInterval = TimeSpan.FromSeconds(10);

    private SafeFileHandle? _pipe;
    private long? _missingSince;
    private long? _reloadedAt;

    /// <summary>The script's text.</summary>
    public static string Script(string beatPath, string pipePath) =>
        $$"""
            #!/bin/bash
            # Fails keepalived's tracked file when the supervisor's pulses stop. The loop uses only builtins.
            beat={{Quote(beatPath)}}
            pipe={{Quote(pipePath)}}
            fail() {
              local value=
              [[ -e $beat ]] && read -r value <"$beat"
              # Without truncation, as keepalived reads an empty file as success.
              [[ $value == 1 ]] || printf 1 1<>"$beat"
            }
            count_pulses() {
              trap fail EXIT
              exec 3<>"$pipe" || exit 1
              left={{Pulse}}
              while kill -0 $$ 2>&-; do
                if read -r -N 1 -t {{TimeoutSeconds}} -u 3 pulse && [[ $pulse == [1-9] ]]; then
                  left=$pulse
                elif ((left > 0)); then
                  left=$((left - 1))
                fi
                # A supervisor of an earlier release sends no pulse. It keeps replacing the file, and finally deletes it.
                if [[ ! -e $beat ]]; then
                  left=0
                elif [[ ! $beat -ef /proc/self/fd/4 ]]; then
                  exec 4<"$beat"
                  ((left >= {{Pulse}})) || left={{Pulse}}
                fi
                ((left > 0)) || fail
              done
              exit 1
            }
            umask 077
            trap 'kill $! 2>&-; fail' EXIT
            [[ -p $pipe ]] || mkfifo -- "$pipe" || exit 1
            # SIGKILL runs no trap, so there are two processes. Each fails the file when the other ends.
            count_pulses &
            wait

            """;

    /// <summary>Sends a pulse, and has the script started if it does not run.</summary>
    public WatchdogState Feed()
    {
        if (TrySend(Pulse))
        {
            _missingSince = null;
            return WatchdogState.Running;
        }

        if (_missingSince is null)
        {
            logger.LogInformation("Waiting for keepalived's watchdog script");
            _missingSince = time.GetTimestamp();
        }

        if (_reloadedAt is not { } reloaded || time.GetElapsedTime(reloaded) >= s_reloadInterval)
        {
            _reloadedAt = time.GetTimestamp();
            reload();
        }

        var isOverdue = time.GetElapsedTime(_missingSince.Value) > s_startTimeout;
        return isOverdue ? WatchdogState.Missing : WatchdogState.Starting;
    }

    /// <summary>Gives the next supervisor about three more seconds to start.</summary>
    public void HandOver() => TrySend(HandoverPulse);

    public void Dispose() => _pipe?.Dispose();

    private static string Quote(string text) => $"'{text.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    // Opening and writing both fail while the FIFO has no reader.
    private bool TrySend(char pulse)
    {
        _pipe ??= new SafeFileHandle(Libc.Open(pipePath, WriteOnlyNonBlockingCloseOnExec), ownsHandle: true);
        if (!_pipe.IsInvalid && Libc.Write(_pipe, [(byte)pulse], 1) == 1)
        {
            return true;
        }

        _pipe.Dispose();
        _pipe = null;
        return false;
    }
}
