using System.Globalization;
using Trireme.Primitives;

namespace Trireme.Api.Jobs;

/// <summary>When a CronJob starts: five fields (minute, hour, day of month, month, day of week), a macro such as <c>@hourly</c>, or <c>@every 90m</c>.</summary>
/// <remarks>
/// As Kubernetes reads it, which is the standard parser of robfig/cron v3. If both days are given, either will do. A time of day that a clock skips in
/// spring does not come on that day, and one that it shows twice in autumn comes twice. Cronos, the library one would take, wants both days to hold
/// and moves skipped times: manifests would mean something else here.
/// </remarks>
public sealed class CronSchedule
{
    // No schedule that ever comes lets more than eight years pass (29 February around 1900 and 2100).
    private const int LastYear = 8;

    private static readonly Field s_minutes = new(0, 59, []);
    private static readonly Field s_hours = new(0, 23, []);
    private static readonly Field s_days = new(1, 31, []);
    private static readonly Field s_months = new(1, 12, ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]);
    private static readonly Field s_weekdays = new(0, 6, ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]);

    private readonly TimeSpan? _every;
    private readonly Matches _minute;
    private readonly Matches _hour;
    private readonly Matches _day;
    private readonly Matches _month;
    private readonly Matches _weekday;

    private CronSchedule(TimeSpan every)
    {
        // Whole seconds, and at least one.
        _every = TimeSpan.FromSeconds(Math.Max(1, Math.Floor(every.TotalSeconds)));
    }

    private CronSchedule(string[] fields)
    {
        _minute = s_minutes.Read(fields[0]);
        _hour = s_hours.Read(fields[1]);
        _day = s_days.Read(fields[2]);
        _month = s_months.Read(fields[3]);
        _weekday = s_weekdays.Read(fields[4]);
    }

    /// <exception cref="FormatException">It is no schedule; the message says why.</exception>
    public static CronSchedule Parse(string text)
    {
        const string every = "@every ";
        if (text.StartsWith(every, StringComparison.Ordinal))
        {
            return GoDuration.TryParse(text[every.Length..], out var duration)
                ? new CronSchedule(duration)
                : throw new FormatException($"failed to parse duration {text}: time: invalid duration \"{text[every.Length..]}\"");
        }

        var fields = (text switch
        {
            "@yearly" or "@annually" => "0 0 1 1 *",
            "@monthly" => "0 0 1 * *",
            "@weekly" => "0 0 * * 0",
            "@daily" or "@midnight" => "0 0 * * *",
            "@hourly" => "0 * * * *",
            ['@', ..] => throw new FormatException($"unrecognized descriptor: {text}"),
            "" => throw new FormatException("empty spec string"),
            _ => text,
        }).Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        return fields.Length == 5
            ? new CronSchedule(fields)
            : throw new FormatException($"expected exactly 5 fields, found {fields.Length}: [{string.Join(' ', fields)}]");
    }

    /// <summary>The first start after a moment.</summary>
    /// <param name="after">The moment; <c>@every</c> counts from it.</param>
    /// <param name="zone">Whose clock the fields mean.</param>
    /// <returns>Null when no start ever comes, as on 31 February.</returns>
    public DateTimeOffset? Next(DateTimeOffset after, TimeZoneInfo zone)
    {
        if (_every is { } every)
        {
            return WholeSecond(after) + every;
        }

        var today = DateOnly.FromDateTime(TimeZoneInfo.ConvertTime(after, zone).DateTime);
        for (var day = today; day.Year <= today.Year + LastYear; day = day.AddDays(1))
        {
            if (!_month.Has(day.Month))
            {
                day = new DateOnly(day.Year, day.Month, DateTime.DaysInMonth(day.Year, day.Month));
            }
            else if (IsDay(day) && FirstOn(day, after, zone) is { } found)
            {
                return found;
            }
        }

        return null;
    }

    /// <summary>The last start after one moment and not after another; null when there is none.</summary>
    /// <remarks>Looks back from the end, so that it costs no more after a year without a controller than after a minute.</remarks>
    public DateTimeOffset? Last(DateTimeOffset after, DateTimeOffset until, TimeZoneInfo zone)
    {
        if (_every is { } every)
        {
            var first = WholeSecond(after);
            var periods = until > first ? (until - first).Ticks / every.Ticks : 0;
            return periods == 0 ? null : first + (every * periods);
        }

        for (var back = TimeSpan.FromMinutes(2); ; back *= 4)
        {
            var from = until - after > back ? until - back : after;
            DateTimeOffset? last = null;
            for (var next = Next(from, zone); next <= until; next = Next(next.Value, zone))
            {
                last = next;
            }

            if (last is not null || from == after)
            {
                return last;
            }
        }
    }

    private static DateTimeOffset WholeSecond(DateTimeOffset time) => time.AddTicks(-(time.Ticks % TimeSpan.TicksPerSecond));

    private bool IsDay(DateOnly day)
    {
        var (ofMonth, ofWeek) = (_day.Has(day.Day), _weekday.Has((int)day.DayOfWeek));
        return _day.IsAny || _weekday.IsAny ? ofMonth && ofWeek : ofMonth || ofWeek;
    }

    private DateTimeOffset? FirstOn(DateOnly day, DateTimeOffset after, TimeZoneInfo zone)
    {
        var midnight = day.ToDateTime(TimeOnly.MinValue);
        var offset = zone.GetUtcOffset(midnight);
        if (offset != zone.GetUtcOffset(midnight.AddDays(1)))
        {
            // The clock is changed on this day: its times are not in order, come twice or not at all.
            var all = Times(midnight).SelectMany(time => Moments(time, zone)).Where(m => m > after).ToList();
            return all.Count == 0 ? null : all.Min();
        }

        foreach (var time in Times(midnight))
        {
            var moment = new DateTimeOffset(time, offset);
            if (moment > after)
            {
                return moment;
            }
        }

        return null;
    }

    private IEnumerable<DateTime> Times(DateTime midnight) =>
        from hour in Enumerable.Range(0, 24)
        where _hour.Has(hour)
        from minute in Enumerable.Range(0, 60)
        where _minute.Has(minute)
        select midnight.AddMinutes((60 * hour) + minute);

    private static IEnumerable<DateTimeOffset> Moments(DateTime time, TimeZoneInfo zone) =>
        zone.IsInvalidTime(time) ? []
        : zone.IsAmbiguousTime(time) ? zone.GetAmbiguousTimeOffsets(time).Select(o => new DateTimeOffset(time, o))
        : [new DateTimeOffset(time, zone.GetUtcOffset(time))];

    /// <summary>The values of a field that match.</summary>
    /// <param name="Bits">One for each value.</param>
    /// <param name="IsAny">Whether the field says nothing: <c>*</c>.</param>
    private readonly record struct Matches(ulong Bits, bool IsAny)
    {
        public bool Has(int value) => (Bits & (1UL << value)) != 0;
    }

    /// <summary>A field: its bounds, and names for its values from the lowest on.</summary>
    private sealed record Field(int Min, int Max, string[] Names)
    {
        public Matches Read(string text)
        {
            var matches = new Matches(0, false);
            foreach (var part in text.Split(',', StringSplitOptions.RemoveEmptyEntries))
            {
                var more = ReadRange(part);
                matches = new Matches(matches.Bits | more.Bits, matches.IsAny || more.IsAny);
            }

            return matches;
        }

        private Matches ReadRange(string text)
        {
            var parts = text.Split('/');
            var ends = parts[0].Split('-');
            var isAny = ends[0] is "*" or "?";
            var first = isAny ? Min : Value(ends[0], text);
            if (!isAny && ends.Length > 2)
            {
                throw new FormatException($"too many hyphens: {text}");
            }

            if (parts.Length > 2)
            {
                throw new FormatException($"too many slashes: {text}");
            }

            // 'N/step' means from N on.
            var last = isAny || (ends.Length == 1 && parts.Length == 2) ? Max : ends.Length == 2 ? Value(ends[1], text) : first;
            var step = parts.Length == 2 ? Number(parts[1], text) : 1;
            if (first < Min)
            {
                throw new FormatException($"beginning of range ({first}) below minimum ({Min}): {text}");
            }

            if (last > Max)
            {
                throw new FormatException($"end of range ({last}) above maximum ({Max}): {text}");
            }

            if (first > last)
            {
                throw new FormatException($"beginning of range ({first}) beyond end of range ({last}): {text}");
            }

            if (step == 0)
            {
                throw new FormatException($"step of range should be a positive number: {text}");
            }

            var bits = 0UL;
            for (long value = first; value <= last; value += step)
            {
                bits |= 1UL << (int)value;
            }

            return new Matches(bits, isAny && step == 1);
        }

        private int Value(string text, string range)
        {
            var named = Array.FindIndex(Names, n => string.Equals(n, text, StringComparison.OrdinalIgnoreCase));
            return named >= 0 ? Min + named : Number(text, range);
        }

        private static int Number(string text, string range)
        {
            if (!int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number))
            {
                throw new FormatException($"failed to parse int from {text}: strconv.Atoi: parsing \"{text}\": invalid syntax");
            }

            return number >= 0 ? number : throw new FormatException($"negative number ({number}) not allowed: {range}");
        }
    }
}
