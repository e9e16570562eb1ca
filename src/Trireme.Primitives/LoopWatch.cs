using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace Trireme.Primitives;

/// <summary>Finds loops that are stuck in one round while the rest of the process works.</summary>
/// <remarks>A late check shows that the process was paused or starved, and erases the evidence.</remarks>
public sealed class LoopWatch
{
    /// <summary>Names the file in which a component tells its supervisor of a stuck loop.</summary>
    public const string FileVariable = "TRIREME_STUCK_LOOP_FILE";

    /// <summary>Pass it as the name of a loop whose rounds may take any time: a backup, or one that sleeps.</summary>
    public const string Unbounded = "";

    private const int ChecksUntilStuck = 10;

    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_maxLateness = TimeSpan.FromSeconds(1);
    private static readonly ConcurrentDictionary<Round, bool> s_running = new();

    private Dictionary<Round, int> _checks = [];

    /// <summary>Begins a round, which must be disposed within five minutes.</summary>
    public static IDisposable? Begin([CallerFilePath] string loop = Unbounded)
    {
        if (loop == Unbounded)
        {
            return null;
        }

        var round = new Round(loop);
        s_running[round] = true;
        return round;
    }

    /// <summary>The stuck loops that this process has written to the file, or null.</summary>
    public static string? Read(string path, int pid)
    {
        try
        {
            return
                File.Exists(path)
                && File.ReadAllText(path).Split(' ', 2) is [var writer, var loops]
                && writer == $"{pid}"
                ? loops
                : null;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Keeps the file up to date until cancelled.</summary>
    public async Task RunAsync(string path, TimeProvider time, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            Check(path);
            var (began, pause) = (time.GetTimestamp(), Polling.Align(s_period));
            await Task.Delay(pause, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (time.GetElapsedTime(began) - pause > s_maxLateness)
            {
                _checks.Clear();
            }
        }
    }

    /// <summary>Runs one check. The file exists only while a loop is stuck.</summary>
    public void Check(string path)
    {
        _checks = s_running.ToDictionary(round => round.Key, round => _checks.GetValueOrDefault(round.Key) + 1);
        var stuck = _checks.Where(round => round.Value > ChecksUntilStuck).Select(round => round.Key.Name);
        try
        {
            if (string.Join(", ", stuck.Distinct().Order(StringComparer.Ordinal)) is { Length: > 0 } loops)
            {
                File.WriteAllText(path, $"{Environment.ProcessId} {loops}");
            }
            else if (File.Exists(path))
            {
                File.Delete(path);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The kubelet reports a failed disk, and nothing is restarted on one.
        }
    }

    private sealed class Round(string loop) : IDisposable
    {
        public string Name => Path.GetFileNameWithoutExtension(loop);

        public void Dispose() => s_running.TryRemove(this, out _);
    }
}
