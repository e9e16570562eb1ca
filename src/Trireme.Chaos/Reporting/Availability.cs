using System.Text.Json.Serialization;
using Trireme.Chaos.Evidence;
using Trireme.Primitives.Reports;

namespace Trireme.Chaos.Reporting;

/// <summary>A time without an answer, in seconds of the run.</summary>
public readonly record struct Gap(double From, double To)
{
    /// <summary>Its length.</summary>
    public double Seconds => Math.Round(To - From, 3);
}

/// <summary>What clients of one kind got through one entrance.</summary>
/// <param name="Entrance">As in its <see cref="Series"/>.</param>
/// <param name="Kind">As in its <see cref="Series"/>.</param>
/// <param name="Requests">All.</param>
/// <param name="Failed">Those without an answer.</param>
/// <param name="Gaps">Every time of more than a second from one answer to the next.</param>
/// <param name="Milliseconds">Null when nothing was answered.</param>
/// <param name="Minutes">Of the run; a last one that is not full counts to the one before.</param>
/// <param name="MinutesAvailable">Those with an answer, which is how providers count in their agreements.</param>
/// <param name="TimeAvailable">The share of the run, from 0 to 1, that is in no gap: the sterner measure.</param>
public sealed record Availability(string Entrance, string Kind, int Requests, int Failed, IReadOnlyList<Gap> Gaps, Percentiles? Milliseconds, int Minutes, int MinutesAvailable, double TimeAvailable)
{
    private const double Noticed = 1;

    /// <summary>What it was made of; not in the JSON.</summary>
    [JsonIgnore]
    public IReadOnlyList<Sample> Samples { get; init; } = [];

    /// <summary>The longest time from one answer to the next, however short.</summary>
    public double LongestGapSeconds { get; init; }

    private List<Gap> Silences { get; init; } = [];

    /// <summary>Measures a series between two times of the run.</summary>
    public static Availability Of(Series series, double from, double to)
    {
        var samples = series.Samples.Where(s => s.To >= from && s.From <= to).ToList();
        var answers = samples.Where(s => s.Answered).Select(s => Math.Min(s.To, to)).Order().ToList();
        var silences = answers.Prepend(from).Zip(answers.Append(to), (a, b) => new Gap(Math.Round(a, 3), Math.Round(b, 3))).ToList();
        var gaps = silences.FindAll(g => g.Seconds > Noticed);
        var took = Percentiles.Of(samples.Where(s => s.Answered).Select(s => (s.To - s.From) * 1000));
        var minutes = Math.Max((int)((to - from) / 60), 1);
        return new Availability(
            series.Entrance, series.Kind, samples.Count, samples.Count - answers.Count, gaps, took,
            minutes, answers.Select(a => Math.Min((int)((a - from) / 60), minutes - 1)).Distinct().Count(), Math.Round(Math.Max(1 - (gaps.Sum(g => g.Seconds) / (to - from)), 0), 6))
        {
            Samples = samples,
            Silences = silences,
            LongestGapSeconds = silences.Max(g => g.Seconds),
        };
    }

    /// <summary>The longest time without an answer that touches a span, in seconds.</summary>
    public double LongestGapWithin(double from, double to) => Silences.Where(g => g.To >= from && g.From <= to).Select(g => g.Seconds).DefaultIfEmpty().Max();
}
