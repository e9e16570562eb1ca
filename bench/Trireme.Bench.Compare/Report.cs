namespace Trireme.Bench.Compare;

/// <summary>One figure of one trial.</summary>
internal sealed record Sample(int Members, string Figure, string Contender, double Value);

/// <summary>Formats samples as Markdown tables, one for each size of etcd.</summary>
internal static class Report
{
    public static IEnumerable<string> Lines(IReadOnlyList<Sample> samples)
    {
        foreach (var table in samples.GroupBy(sample => sample.Members))
        {
            var names = table.Select(sample => sample.Contender).Distinct().ToList();
            string[] header = ["Figure", names[0], .. names.Skip(1).SelectMany(name => new[] { name, "Ratio" })];
            yield return $"\netcd members: {table.Key}. Median (minimum–maximum); ratios are {names[0]} to the other.\n";
            yield return Row(header);
            yield return Row(header.Select(_ => "---"));
            foreach (var figure in table.GroupBy(sample => sample.Figure))
            {
                var columns = names.ConvertAll(name =>
                    figure.Where(s => s.Contender == name).Select(s => s.Value).Order().ToArray()
                );
                var others = columns.Skip(1).SelectMany(other => new[] { Cell(other), Ratio(columns[0], other) });
                yield return Row([figure.Key, Cell(columns[0]), .. others]);
            }
        }
    }

    private static string Row(IEnumerable<string> cells) => $"| {string.Join(" | ", cells)} |";

    private static string Cell(double[] sorted) =>
        sorted switch
        {
            [] => "",
            [var only] => $"{only:N0}",
            _ => $"{Median(sorted):N0} ({sorted[0]:N0}–{sorted[^1]:N0})",
        };

    private static string Ratio(double[] first, double[] other) =>
        first.Length > 0 && other.Length > 0 && Median(other) > 0 ? $"{Median(first) / Median(other):0.00}" : "";

    private static double Median(double[] sorted) => (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
}
