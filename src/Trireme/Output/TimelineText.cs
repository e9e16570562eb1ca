using Trireme.Api.Timeline;
using Trireme.Audit.Timeline;
using Trireme.Primitives;

namespace Trireme.Output;

/// <summary>The text of <c>trireme why</c>.</summary>
internal static class TimelineText
{
    private const int MaxWorkloads = 10;

    public static void Write(TextWriter output, TimelineReport report)
    {
        foreach (var line in Lines(report))
        {
            output.WriteLine(TerminalText.Escape(line.ReplaceLineEndings(" ")));
        }
    }

    private static IEnumerable<string> Lines(TimelineReport report)
    {
        if (report.Forecast.Count > 0)
        {
            yield return $"What would happen to {report.Workload}, unless automation is paused";
            foreach (var prediction in report.Forecast)
            {
                yield return $"  {prediction.Title}: {prediction.Outcome}";
                if (prediction.Change is { } change)
                {
                    yield return $"      To change that: {change}";
                }
            }

            yield return "";
        }

        yield return $"{report.Workload?.ToString() ?? "Timeline"} since {report.Since:u}";
        foreach (var entry in report.Entries)
        {
            var isImplied = entry.Subject == report.Workload || entry.Subject == TimelineSubject.Cluster;
            var subject = isImplied ? "" : $"{entry.Subject}: ";
            var length = entry.IsPeriod
                ? $" for {Length((entry.Until ?? report.Until) - entry.Time, entry.Approximate)}"
                : "";
            var message = entry.Message.Length > 0 ? $": {entry.Message}" : "";
            yield return $"  {entry.Time:u}  {entry.Type, -7}  {subject}{entry.Reason}{length}{(entry.Ongoing ? " so far" : "")}{message}";
        }

        if (report.Omitted > 0)
        {
            yield return $"  {report.Omitted} more not shown; use --since 7d to see all.";
        }

        yield return "";
        foreach (var total in report.Downtime.Take(MaxWorkloads))
        {
            var outages = total.Outages == 1 ? "1 outage" : $"{total.Outages} outages";
            var length = Length(TimeSpan.FromSeconds(total.Seconds), total.Approximate);
            yield return $"{total.Workload} was unavailable for {length} in {outages}{(total.Ongoing ? ", and still is" : "")}.";
        }

        if (report.Downtime.Count == 0)
        {
            yield return "No time without a ready replica was recorded.";
        }
        else if (report.Downtime.Count > MaxWorkloads)
        {
            yield return $"{report.Downtime.Count} workloads had outages; -o json lists all.";
        }

        foreach (var warning in report.Warnings)
        {
            yield return warning;
        }
    }

    private static string Length(TimeSpan time, bool isApproximate)
    {
        var seconds = (long)Math.Max(0, Math.Ceiling(time.TotalSeconds));
        var text = seconds switch
        {
            < 60 => $"{seconds} s",
            < 3600 => $"{seconds / 60} min {seconds % 60} s",
            _ => $"{seconds / 3600} h {seconds / 60 % 60} min",
        };
        return isApproximate ? $"about {text}" : text;
    }
}
