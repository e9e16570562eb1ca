using System.Text.Json;
using System.Text.Json.Serialization;

namespace Trireme.Chaos.Matrix;

/// <summary>The finished cells, the names of those that were selected but not run, and the verified writes.</summary>
public sealed record MatrixReport(IReadOnlyList<CellResult> Cells, IReadOnlyList<string> NotRun, int AcknowledgedWrites)
{
    internal const string JsonFile = "matrix.json";

    private static readonly string[] s_modes = [Cell.Hung, Cell.Slow, Cell.Failing, Cell.Flapping];

    public bool Passed => NotRun.Count == 0 && Count(CellVerdict.Failed) == 0;

    public string Summary =>
        $"{Count(CellVerdict.Recovered)} recovered, {Count(CellVerdict.Reported)} reported, "
        + $"{Count(CellVerdict.Failed)} failed, {NotRun.Count} not run";

    public string ToJson() => JsonSerializer.Serialize(this, MatrixJson.Default.MatrixReport);

    public string ToMarkdown()
    {
        var grid =
            from cell in Cells
            where s_modes.Contains(cell.Mode)
            group cell by cell.Part into part
            select Row([part.Key, .. s_modes.Select(mode => Outcome(part.FirstOrDefault(c => c.Mode == mode)))]);
        var limited =
            from cell in Cells
            where cell.LimitSeconds is not null || !s_modes.Contains(cell.Mode)
            select Row($"`{cell.Name}`", Seconds(cell.LimitSeconds), Outcome(cell), ClientsOf(cell));
        string[] lines =
        [
            .. Table(["Part", .. s_modes], [.. grid]),
            .. Table(["Cell", "Limit", "Result", "Clients served again after"], [.. limited]),
            $"{Summary}; {AcknowledgedWrites} acknowledged writes.",
        ];
        return string.Join('\n', lines);
    }

    internal static string Line(CellResult cell)
    {
        var signals = cell.Signals.DistinctBy(signal => (signal.Kind, signal.Name)).GroupBy(signal => signal.Kind);
        string[] parts =
        [
            $"{cell.Name}: {Outcome(cell)}",
            .. cell.Failures,
            ClientsOf(cell),
            .. signals.Select(kind =>
                $"{kind.Key}s: {string.Join(", ", kind.Select(s => $"{s.Name} {s.Seconds:0} s"))}"
            ),
            cell.RestoredSeconds is { } restored ? $"restored in {restored:0} s" : "",
        ];
        return string.Join("; ", parts.Where(part => part.Length > 0));
    }

    internal void Write(string folder)
    {
        File.WriteAllText(Path.Combine(folder, JsonFile), ToJson() + "\n");
        File.WriteAllText(Path.Combine(folder, "matrix.md"), ToMarkdown() + "\n");
    }

    private static string Outcome(CellResult? cell) =>
        cell switch
        {
            null => "-",
            { Verdict: CellVerdict.Recovered } => $"recovered, {Seconds(cell.RecoveredSeconds)}",
            { Verdict: CellVerdict.Reported } => $"reported, {Seconds(cell.ReportedSeconds)}",
            _ => "FAILED",
        };

    private static string ClientsOf(CellResult cell) =>
        string.Join(
            ", ",
            cell.Clients.Select(c =>
                $"{c.Key} {Seconds(c.Value.RecoveredSeconds)} ({c.Value.Failed}/{c.Value.Requests} failed)"
            )
        );

    private static string Seconds(double? seconds) => seconds is { } value ? $"{Math.Ceiling(value)} s" : "-";

    private static string Row(params IEnumerable<string> cells) => $"| {string.Join(" | ", cells)} |";

    private static string[] Table(string[] header, string[] rows) =>
        rows.Length == 0 ? [] : [Row(header), Row(header.Select(_ => "---")), .. rows, ""];

    private int Count(CellVerdict verdict) => Cells.Count(cell => cell.Verdict == verdict);
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(MatrixReport))]
internal sealed partial class MatrixJson : JsonSerializerContext;
