using System.Globalization;
using System.Text.RegularExpressions;
using Trireme.Cel.Values;

namespace Trireme.Cel.Functions;

/// <summary>Timestamps and durations, to the nanosecond.</summary>
public static partial class Times
{
    private static readonly (string Name, Func<DateTime, int> Of, long Unit)[] s_parts =
    [
        ("FullYear", t => t.Year, 0), ("Month", t => t.Month - 1, 0), ("Date", t => t.Day, 0), ("DayOfMonth", t => t.Day - 1, 0), ("DayOfYear", t => t.DayOfYear - 1, 0),
        ("DayOfWeek", t => (int)t.DayOfWeek, 0), ("Hours", t => t.Hour, 3600 * Value.Billion), ("Minutes", t => t.Minute, 60 * Value.Billion), ("Seconds", t => t.Second, Value.Billion),
    ];

    /// <summary>Of RFC 3339; an error for anything else.</summary>
    public static Value ParseTimestamp(string text) => Rfc3339().Match(text) is { Success: true, Groups: var parts }
        && DateTimeOffset.TryParse(parts[1].Value + parts[3].Value, CultureInfo.InvariantCulture, out var time)
            ? Value.Timestamp(((Int128)time.ToUnixTimeSeconds() * Value.Billion) + int.Parse(parts[2].Value.PadRight(9, '0'), CultureInfo.InvariantCulture))
            : Conversions.Refused(CelType.Timestamp.Name);

    /// <summary>As Go writes them (<c>1h30m</c>); an error for anything else.</summary>
    public static Value ParseDuration(string text)
    {
        var match = GoDuration().Match(text);
        var nanoseconds = match.Groups[1].Captures.Zip(match.Groups[2].Captures, (number, unit) => Math.Min(decimal.Parse(number.Value, CultureInfo.InvariantCulture), 1e22m / UnitOf(unit))
            * UnitOf(unit)).Sum();
        return match.Success ? Value.Duration((Int128)(text[0] == '-' ? -nanoseconds : nanoseconds)) : Conversions.Refused(CelType.Duration.Name);

        static decimal UnitOf(Capture unit) => unit.Value switch { "h" => 3600e9m, "m" => 60e9m, "s" => 1e9m, "ms" => 1e6m, "ns" => 1, _ => 1e3m };
    }

    internal static void AddTo(Library l)
    {
        l.Add("timestamp(string): timestamp", a => ParseTimestamp(a[0].Text));
        l.Add("timestamp(int): timestamp", a => Value.Timestamp(a[0].Whole * Value.Billion));
        l.Add("duration(string): duration", a => ParseDuration(a[0].Text));
        l.Add("_+_(timestamp, duration): timestamp | _+_(duration, timestamp): timestamp", a => Value.Timestamp(a[0].Whole + a[1].Whole));
        l.Add("_-_(timestamp, duration): timestamp", a => Value.Timestamp(a[0].Whole - a[1].Whole));
        l.Add("_+_(duration, duration): duration", a => Value.Duration(a[0].Whole + a[1].Whole));
        l.AddEach("timestamp duration", "_-_(#, #): duration", a => Value.Duration(a[0].Whole - a[1].Whole));
        foreach (var (name, of, unit) in s_parts)
        {
            l.Add($".get{name}(timestamp): int | .get{name}(timestamp, string): int", a => of(Local(a[0], a.Length > 1 ? a[1].Text : "UTC")));
            if (unit > 0)
            {
                l.Add($".get{name}(duration): int", a => a[0].Int / unit);
            }
        }

        l.Add(".getMilliseconds(timestamp): int | .getMilliseconds(timestamp, string): int", a => (long)(a[0].Whole - ((Int128)a[0].Int * Value.Billion)) / 1_000_000);
        l.Add(".getMilliseconds(duration): int", a => (l.IsOfSpecification ? a[0].Int % Value.Billion : a[0].Int) / 1_000_000);
    }

    private static DateTime Local(Value timestamp, string zone)
    {
        var time = DateTimeOffset.FromUnixTimeSeconds(timestamp.Int);

        // The name of a zone is looked for among files.
        var offset = TimeSpan.TryParseExact(zone.TrimStart('+', '-'), @"h\:mm", CultureInfo.InvariantCulture, out var given) ? zone[0] == '-' ? -given : given
            : ZoneName().IsMatch(zone) && TimeZoneInfo.TryFindSystemTimeZoneById(zone, out var named) ? named.GetUtcOffset(time)
            : throw new CelException($"unknown time zone {zone}");
        return new DateTime(Math.Clamp(time.Ticks + offset.Ticks, 0, DateTime.MaxValue.Ticks));
    }

    [GeneratedRegex(@"\A([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2})(?:\.([0-9]{1,9})[0-9]*)?(Z|[-+][0-9]{2}:[0-9]{2})\z")]
    private static partial Regex Rfc3339();

    [GeneratedRegex(@"\A[-+]?(?:0|(?:([0-9]{1,25}(?:\.[0-9]{0,25})?|\.[0-9]{1,25})(ns|us|µs|μs|ms|s|m|h)){1,32})\z")]
    private static partial Regex GoDuration();

    [GeneratedRegex(@"\A[A-Z][-+A-Za-z0-9_/]{0,64}\z")]
    private static partial Regex ZoneName();
}
