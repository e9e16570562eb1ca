using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Commands;

/// <summary>The clock of this process, and the one door by which a lab reaches into it.</summary>
internal static class MachineClock
{
    /// <summary>The system's; on a lab's machine it is as wrong as the lab says.</summary>
    public static TimeProvider Time { get; private set; } = CoalescingTimers.Start();

    /// <summary>On a lab's machine, subjects clock and failpoints to its switchboard. Elsewhere it does nothing.</summary>
    /// <exception cref="ConfigurationException">The variable names something else than a switchboard.</exception>
    public static void ObeyLab()
    {
        if (Environment.IsPrivilegedProcess && Environment.GetEnvironmentVariable(Switchboard.Variable) is { Length: > 0 } path)
        {
            var board = Switchboard.Open(path);
            Failpoints.Obey(board);
            Time = new SkewedClock(board, Time);
        }
    }
}
