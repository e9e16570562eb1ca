namespace Trireme.Bench.Failover;

/// <summary>Formats results as Markdown.</summary>
internal static class ResultTable
{
    private static readonly string[] s_columns =
    [
        "Connections fail for",
        "Deployment",
        "Fenced StatefulSet",
        "Registry down",
        "Spread again",
    ];

    public static string Format(IEnumerable<Result> results) =>
        string.Join(
            '\n',
            [
                "Seconds: median / worst\n",
                Line(["Fault", "Runs", .. s_columns]),
                Line(Enumerable.Repeat("---", s_columns.Length + 2)),
                .. results.GroupBy(result => result.Scenario).Select(runs => Row([.. runs])),
            ]
        );

    public static string Row(IReadOnlyList<Result> runs) =>
        Line([
            runs[0].Scenario.Title,
            $"{runs.Count}",
            .. s_columns.Select(
                (_, column) => $"{Text(Median(runs, column))} / {Text(runs.Max(run => run.Seconds[column]))}"
            ),
        ]);

    /// <summary>The row of the README.</summary>
    public static string Headline(IReadOnlyList<Result> runs)
    {
        var median = Median(runs, Array.IndexOf(s_columns, "Deployment"));
        return Line([
            "A stateless pod serves elsewhere after its node fails",
            $"Median {Text(median)} s and worst {Text(runs.Max(run => run.Deployment))} s in {runs.Count} runs",
        ]);
    }

    public static string Ratios(IEnumerable<Result> results, Result baseline)
    {
        var runs = results.Where(result => result.Scenario == baseline.Scenario).ToList();
        return runs.Count == 0
            ? "No run has the baseline's fault and target"
            : string.Join('\n', s_columns.Select(Ratio));

        string Ratio(string name, int column) =>
            double.IsFinite(baseline.Seconds[column])
                ? $"{name}: {Median(runs, column) / baseline.Seconds[column]:0.000} of the baseline's time"
                : $"{name}: the baseline timed out";
    }

    private static double Median(IEnumerable<Result> runs, int column)
    {
        var sorted = runs.Select(run => run.Seconds[column]).Order().ToList();
        return (sorted[(sorted.Count - 1) / 2] + sorted[sorted.Count / 2]) / 2;
    }

    private static string Text(double seconds) => double.IsFinite(seconds) ? $"{seconds:0.0}" : "timeout";

    private static string Line(IEnumerable<string> cells) => $"| {string.Join(" | ", cells)} |";
}
