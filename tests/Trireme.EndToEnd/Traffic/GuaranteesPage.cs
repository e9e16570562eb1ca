using System.Globalization;

namespace Trireme.EndToEnd.Traffic;

/// <summary>docs/test-results/ha-guarantees.md with the latest figures, as <c>artifacts/ha-guarantees.md</c>. Of several for one row in a shard it shows the worst.</summary>
internal static class GuaranteesPage
{
    private const string Name = "ha-guarantees.md";

    private static readonly string s_source = Path.Combine(Repository.Root, "docs/test-results", Name);
    private static readonly string s_copy = Path.Combine(Repository.Root, "artifacts", Name);
    private static readonly Dictionary<string, double[]> s_worst = [];

    /// <param name="scenario">First cell of its row.</param>
    /// <param name="figures">The cells after it.</param>
    public static void Note(string scenario, params double[] figures)
    {
        lock (s_worst)
        {
            // Each shard is its own process, and adds to what earlier ones wrote. A missing file counts as very old.
            var isCopyNewer = File.GetLastWriteTimeUtc(s_copy) > File.GetLastWriteTimeUtc(s_source);
            var lines = File.ReadAllLines(isCopyNewer ? s_copy : s_source);
            var row = Array.FindIndex(lines, l => l.StartsWith($"| {scenario} |", StringComparison.Ordinal));
            Assert.True(row >= 0, $"docs/test-results/{Name} has no row \"{scenario}\"");
            var worst = s_worst[scenario] = [.. figures.Zip(s_worst.GetValueOrDefault(scenario, figures), Math.Max)];
            var cells = lines[row].Split('|');
            worst.Select(f => string.Create(CultureInfo.InvariantCulture, $" {f:0.#} ")).ToList().CopyTo(cells, 2);
            lines[row] = string.Join('|', cells);
            File.WriteAllLines(s_copy, lines);
        }
    }
}
