using System.Globalization;

namespace Trireme.EndToEnd.Traffic;

/// <summary>docs/ha-guarantees.md with the figures of this run, as <c>artifacts/ha-guarantees.md</c>. Of several for one row it shows the worst.</summary>
internal static class GuaranteesPage
{
    private const string Name = "ha-guarantees.md";

    private static readonly string[] s_lines = File.ReadAllLines(Path.Combine(Repository.Root, "docs", Name));
    private static readonly Dictionary<string, double[]> s_worst = [];

    /// <param name="scenario">First cell of its row.</param>
    /// <param name="figures">The cells after it.</param>
    public static void Note(string scenario, params double[] figures)
    {
        lock (s_worst)
        {
            var row = Array.FindIndex(s_lines, l => l.StartsWith($"| {scenario} |", StringComparison.Ordinal));
            Assert.True(row >= 0, $"docs/{Name} has no row \"{scenario}\"");
            var worst = s_worst[scenario] = [.. figures.Zip(s_worst.GetValueOrDefault(scenario, figures), Math.Max)];
            var cells = s_lines[row].Split('|');
            worst.Select(f => string.Create(CultureInfo.InvariantCulture, $" {f:0.#} ")).ToList().CopyTo(cells, 2);
            s_lines[row] = string.Join('|', cells);
            File.WriteAllLines(Path.Combine(Repository.Root, "artifacts", Name), s_lines);
        }
    }
}
