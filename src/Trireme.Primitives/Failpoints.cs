using System.Diagnostics;
using System.Globalization;

namespace Trireme.Primitives;

/// <summary>The moments at which a lab can make a process die or stand still. The program that arms and the one that is hit may be of different versions: new ones go to the end.</summary>
public enum Moment : byte
{
    BeforeCommit = 1,
    AfterCommit,
    BeforeAnswer,
    BeforeCache,
    BeforeWatchers,
    BeforeCompaction,
    AfterCompaction,
    AddressChosen,
    Elected,
    BeforeRenewal,
    BeforeCreate,
    AfterCreate,
    BeforeBind,
    AfterBind,
    MemberRemoved,
    BeforeMemberAdded,
    MemberAdded,
    BeforePromotion,
    AfterPromotion,
    BeforeSnapshot,
    InSnapshot,
    AfterSnapshot,
    VirtualAddressTaken,
    BalancerAddressTaken,
    ContainerCreated,
    ContainerStarted,
    BeforeRules,
    AfterRules,
}

/// <summary>Where a process meets the <see cref="Switchboard"/> of its machine. Outside a lab there is none, and each call is one read of a field.</summary>
public static class Failpoints
{
    // Another process does it, since one that stands still cannot wake itself: so it goes on even if who armed the point is gone.
    private const string StandStill = "kill -STOP $PPID; sleep \"$1\"; kill -CONT $PPID";

    private static readonly TimeSpan s_look = TimeSpan.FromSeconds(1);

    private static Switchboard? s_board;

    /// <summary>Subjects this process to a board, for the rest of its life.</summary>
    public static void Obey(Switchboard board) => s_board = board;

    /// <summary>If the moment is armed, the whole process dies here as by <c>kill -9</c>, or stands still as by SIGSTOP and goes on later.</summary>
    /// <param name="moment">Where the caller is.</param>
    /// <param name="subject">What it works on, so that a point can wait for one namespace or one lease among many.</param>
    public static void Reach(Moment moment, string? subject = null)
    {
        if (s_board?.Take(moment, subject) is { } seconds)
        {
            Suffer(moment, seconds);
        }
    }

    /// <summary>The pause before work that is too rare to be waited for: it ends early when one of the work's moments is armed.</summary>
    /// <returns>Whether it has ended early.</returns>
    public static async Task<bool> PauseAsync(TimeSpan pause, Moment[] moments, TimeProvider time, CancellationToken cancellationToken)
    {
        for (; s_board is { } board && pause > s_look; pause -= s_look)
        {
            await Task.Delay(s_look, time, cancellationToken);
            if (moments.Any(board.IsArmed))
            {
                return true;
            }
        }

        await Task.Delay(pause, time, cancellationToken);
        return false;
    }

    private static void Suffer(Moment moment, byte seconds)
    {
        Console.Error.WriteLine($"Failpoint {moment}: this process {(seconds == 0 ? "dies" : $"stands still for {seconds} s")}");
        using var process = seconds == 0 ? Process.GetCurrentProcess() : Process.Start("/bin/sh", ["-c", StandStill, "sh", seconds.ToString(CultureInfo.InvariantCulture)]);
        if (seconds == 0)
        {
            process.Kill();
        }

        process.WaitForExit();
    }
}
