using System.Globalization;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Http;

namespace Trireme.Kubelet.Logs;

/// <summary>The parameters of <c>/logs/?query=NAME</c>.</summary>
internal sealed partial record NodeLogQuery(
    string[] Services,
    DateTimeOffset? Since,
    DateTimeOffset? Until,
    int? TailLines,
    int? Boot,
    Regex? Pattern
)
{
    private const int MaxServices = 4;
    private const int MaxTailLines = 100_000;

    private static readonly string[] s_timeFormats = ["yyyy-MM-dd'T'HH:mm:ss.FFFFFFFK"];
    private static readonly string[] s_filters = ["sinceTime", "untilTime", "tailLines", "boot", "pattern"];

    public static bool HasFilters(IQueryCollection query) => s_filters.Any(query.ContainsKey);

    /// <exception cref="BadHttpRequestException">A parameter is invalid.</exception>
    public static NodeLogQuery Parse(IQueryCollection query)
    {
        string[] services = [.. query["query"].OfType<string>()];
        if (services.Length is 0 or > MaxServices || !services.All(ServiceName().IsMatch))
        {
            throw new BadHttpRequestException($"query must name one file, or 1 to {MaxServices} services");
        }

        var (since, until) = (TimeOf(query, "sinceTime"), TimeOf(query, "untilTime"));
        if (since > until)
        {
            throw new BadHttpRequestException("untilTime must be after sinceTime");
        }

        return new(
            services,
            since,
            until,
            NumberOf(query, "tailLines", 0, MaxTailLines),
            NumberOf(query, "boot", int.MinValue, 0),
            PatternOf(query["pattern"])
        );
    }

    /// <summary>Applies the query to the lines of a file.</summary>
    /// <exception cref="BadHttpRequestException">It asks for an earlier boot.</exception>
    public IEnumerable<string> Filter(IEnumerable<(DateTimeOffset Time, string Line)> lines, DateTimeOffset bootTime)
    {
        if (Boot < 0)
        {
            throw new BadHttpRequestException("only the journal records earlier boots: use sinceTime and untilTime");
        }

        var matching = lines
            .Where(line => !IsOutOfRange(line.Time) && Pattern?.IsMatch(line.Line) != false)
            .Select(line => line.Line);
        return TailLines is { } count ? matching.TakeLast(count) : matching;

        bool IsOutOfRange(DateTimeOffset time) => time < Since || time > Until || (Boot == 0 && time < bootTime);
    }

    public string[] JournalArguments(string unit)
    {
        (string Flag, object? Value)[] filters =
        [
            ("--unit=", unit),
            ("--since=@", Since?.ToUnixTimeSeconds()),
            ("--until=@", Until?.ToUnixTimeSeconds()),
            ("--lines=", TailLines),
            ("--boot=", Boot),
            ("--grep=", Pattern),
        ];
        var given = filters
            .Where(f => f.Value is not null)
            .Select(f => f.Flag + Convert.ToString(f.Value, CultureInfo.InvariantCulture));
        return ["--utc", "--no-pager", "--output=short-precise", .. given];
    }

    private static DateTimeOffset? TimeOf(IQueryCollection query, string name) =>
        query[name].ToString() switch
        {
            "" => null,
            var text
                when DateTimeOffset.TryParseExact(
                    text,
                    s_timeFormats,
                    CultureInfo.InvariantCulture,
                    DateTimeStyles.AssumeUniversal,
                    out var time
                ) => time,
            _ => throw new BadHttpRequestException($"{name} must be a time such as 2026-01-31T12:00:00Z"),
        };

    private static int? NumberOf(IQueryCollection query, string name, int min, int max) =>
        query[name].ToString() switch
        {
            "" => null,
            var text
                when int.TryParse(text, CultureInfo.InvariantCulture, out var number)
                    && number >= min
                    && number <= max => number,
            _ => throw new BadHttpRequestException($"{name} must be a whole number from {min} to {max}"),
        };

    private static Regex? PatternOf(string? text)
    {
        try
        {
            return string.IsNullOrEmpty(text) ? null : new Regex(text, RegexOptions.NonBacktracking);
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            throw new BadHttpRequestException($"invalid pattern: {e.Message}");
        }
    }

    [GeneratedRegex(@"\A[A-Za-z0-9][A-Za-z0-9_.:@-]{0,199}\z")]
    private static partial Regex ServiceName();
}
