using System.Globalization;

namespace Trireme.EndToEnd.Traffic;

/// <summary>
/// The rows of docs/test-results/ha-guarantees.md that this shard has measured, in a file that a qualification records.
/// Of several figures for one cell it keeps the worst.
/// </summary>
internal static class GuaranteesPage
{
    private const string Page = "docs/test-results/ha-guarantees.md";

    private static readonly string s_rows = Path.Combine(Repository.Root, "artifacts/test-results/api-downtime.md");
    private static readonly Dictionary<string, double[]> s_worst = [];

    /// <param name="scenario">First cell of its row.</param>
    /// <param name="figures">The cells after it.</param>
    public static void Note(string scenario, params double[] figures)
    {
        var page = File.ReadAllText(Path.Combine(Repository.Root, Page));
        Assert.True(page.Contains($"\n| {scenario} |", StringComparison.Ordinal), $"{Page} has no row \"{scenario}\"");
        lock (s_worst)
        {
            s_worst[scenario] = [.. figures.Zip(s_worst.GetValueOrDefault(scenario, figures), Math.Max)];
            Directory.CreateDirectory(Path.GetDirectoryName(s_rows)!);
            File.WriteAllLines(s_rows, s_worst.Select(row => Row(row.Key, row.Value)));
        }
    }

    private static string Row(string scenario, double[] figures)
    {
        var cells = figures.Select(figure => figure.ToString("0.#", CultureInfo.InvariantCulture));
        return $"| {scenario} | {string.Join(" | ", cells)} |";
    }
}
