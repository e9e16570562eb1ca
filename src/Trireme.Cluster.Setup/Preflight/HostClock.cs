namespace Trireme.Cluster.Preflight;

/// <summary>Evidence that a host's clock is wrong, or will drift.</summary>
internal static class HostClock
{
    public const string Check = "clock";

    private const string EnableNtp = "timedatectl set-ntp true";
    private const string Advice = "Without a time server, set the clock with 'date -u -s'";

    // A clock before this has lost its battery.
    private static readonly DateTimeOffset s_earliest = new(2025, 1, 1, 0, 0, 0, TimeSpan.Zero);

    // Certificates are backdated by this much.
    private static readonly TimeSpan s_maxSkew = TimeSpan.FromMinutes(5);

    public static PreflightFinding? Unset(DateTimeOffset now) =>
        now < s_earliest
            ? new(
                Check,
                true,
                $"The system date is {now:yyyy-MM-dd}, so certificates would be invalid. {Advice}",
                [EnableNtp]
            )
            : null;

    public static PreflightFinding? Skew(DateTimeOffset now, DateTimeOffset? reference, string source)
    {
        if (reference is not { } other || (now - other).Duration() <= s_maxSkew)
        {
            return null;
        }

        var message =
            $"This machine's clock says {now:u} and {source} says {other:u}, so certificates would be rejected";
        return new(Check, true, $"{message}. {Advice}", [EnableNtp]);
    }

    /// <summary>Only a warning: the clock that dated the binary may be the wrong one.</summary>
    public static PreflightFinding? Behind(DateTimeOffset now, DateTimeOffset built) =>
        now >= s_earliest && now < built.AddDays(-1)
            ? new(
                Check,
                false,
                $"The clock says {now:u}, before the date of this binary ({built:u}). {Advice}",
                [EnableNtp]
            )
            : null;

    public static async Task<PreflightFinding?> UnsynchronizedAsync(HostQuery query, string installCommand)
    {
        var state = (await query("timedatectl", "show") ?? "").Split('\n');
        if (!state.Contains("NTPSynchronized=no") || !state.Contains("NTP=no"))
        {
            return null;
        }

        string[] fix = state.Contains("CanNTP=no") ? [$"{installCommand} chrony", EnableNtp] : [EnableNtp];
        return new(
            Check,
            false,
            "No time service keeps the clock right, and certificates and replicated storage depend on it",
            fix
        );
    }
}
