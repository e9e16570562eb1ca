using System.Globalization;
using System.Text.RegularExpressions;

namespace Trireme.Cluster.Reboots;

/// <summary>A weekly period in local time. One that crosses midnight belongs to the day on which it opens.</summary>
internal sealed partial class RebootWindow(HashSet<DayOfWeek> days, TimeSpan start, TimeSpan end, string zoneName)
{
    private const string Syntax =
        "must be [DAYS] HH:MM-HH:MM [ZONE], such as \"Mon-Fri,Sun 22:00-04:00 Europe/Berlin\"";

    /// <summary>Not a parse error, because the removal of tzdata must not stop a supervisor.</summary>
    public string? ZoneError =>
        Zone is null ? $"unknown time zone {zoneName}: use a name such as Europe/Berlin, and install tzdata" : null;

    private TimeZoneInfo? Zone => TimeZoneInfo.TryFindSystemTimeZoneById(zoneName, out var zone) ? zone : null;

    /// <exception cref="FormatException">The text is not a window.</exception>
    public static RebootWindow Parse(string text)
    {
        if (Pattern().Match(text) is not { Success: true, Groups: var parts })
        {
            throw new FormatException(Syntax);
        }

        var start = ParseTime(parts["start"].Value);
        var end = parts["end"].Value == "24:00" ? TimeSpan.FromDays(1) : ParseTime(parts["end"].Value);
        if (start == end)
        {
            throw new FormatException("must not start and end at the same time: use 00:00-24:00 for a whole day");
        }

        var days = (parts["days"].Success ? parts["days"].Value : "Mon-Sun").Split(',').SelectMany(ParseDays);
        return new RebootWindow([.. days], start, end, parts["zone"].Success ? parts["zone"].Value : "UTC");
    }

    /// <summary>The local date on which the window opened, or null if it is closed now.</summary>
    public DateOnly? OpenedOn(DateTimeOffset now)
    {
        if (Zone is not { } zone)
        {
            return null;
        }

        var sinceStart = TimeZoneInfo.ConvertTime(now, zone).DateTime - start;
        var length = end > start ? end - start : end - start + TimeSpan.FromDays(1);
        var isOpen = days.Contains(sinceStart.DayOfWeek) && sinceStart.TimeOfDay < length;
        return isOpen ? DateOnly.FromDateTime(sinceStart) : null;
    }

    private static TimeSpan ParseTime(string text) =>
        TimeSpan.TryParseExact(text, @"h\:mm", CultureInfo.InvariantCulture, out var time)
            ? time
            : throw new FormatException($"{text} is not a time of day");

    private static IEnumerable<DayOfWeek> ParseDays(string range)
    {
        var ends = Array.ConvertAll(range.Split('-', 2, StringSplitOptions.TrimEntries), ParseDay);
        return Enumerable.Range(ends[0], ((ends[^1] - ends[0] + 7) % 7) + 1).Select(day => (DayOfWeek)(day % 7));
    }

    private static int ParseDay(string text)
    {
        var day = Array.FindIndex(Enum.GetNames<DayOfWeek>(), name =>
            name.StartsWith(text, StringComparison.OrdinalIgnoreCase)
        );
        return day >= 0 && text.Length >= 3
            ? day
            : throw new FormatException($"\"{text}\" is not a day: use Mon to Sun");
    }

    [GeneratedRegex(@"^((?<days>[A-Za-z, -]+) )?(?<start>[0-9:]+)-(?<end>[0-9:]+)( +(?<zone>[A-Za-z][\w/+-]*))?\z")]
    private static partial Regex Pattern();
}
