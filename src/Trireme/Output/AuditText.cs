using Spectre.Console;
using Trireme.Audit.Checking;
using Trireme.Audit.Findings;
using Trireme.Audit.Page;
using static Trireme.Output.Tables;

namespace Trireme.Output;

/// <summary>Findings and pictures for the terminal.</summary>
internal static class AuditText
{
    /// <summary>Writes the findings from a level on, and counts all. Lines are left to the terminal to break, so that commands can be copied.</summary>
    public static void Write(CheckReport report, Level from)
    {
        AnsiConsole.Profile.Width = short.MaxValue;
        foreach (var f in report.Findings.Where(f => f.Level >= from))
        {
            AnsiConsole.MarkupLine($"""
                {Headline(f)}
                  [dim]at stake[/]  {Plain(f.Dies)}
                  [dim]how long[/]  {Plain(f.Lasts)}
                  [dim]mend[/]      {Plain(f.Mend.Text)}{(f.Mend.Command is { } command ? $"\n            [cyan]{Plain(command)}[/]" : "")}
                  [dim]rule      {f.Link}{(f.File is null ? "" : $", in {Plain(f.File)}")}[/]

                """);
        }

        report.Unseen.ToList().ForEach(what => AnsiConsole.MarkupLine($"[dim]Not looked at: {Plain(what)}[/]"));
        var counts = Enum.GetValues<Level>().OrderDescending().Select(level => $"{report.Findings.Count(f => f.Level == level)} {Name(level)}");
        AnsiConsole.MarkupLine($"[bold]{string.Join(", ", counts)}[/], {report.Ignored} ignored{(report.Findings.Any(f => f.Level < from) ? "; --level info shows all" : "")}");
    }

    /// <summary>A picture as lines of markup; the longest parts are cut until it has so many at most.</summary>
    public static IEnumerable<string> Lines(PageState state, int height)
    {
        string[] trouble = state.Trouble is null ? [] : [$"[red]The cluster does not answer: {Plain(state.Trouble)}[/]"];
        if (state.Picture is not { } p)
        {
            return trouble;
        }

        var machines = from z in p.Zones
                       from m in z.Machines
                       orderby m.Verdict.Level descending
                       select (new[] { m.Name, m.Role, z.Name }, $"{Said(m.Verdict)}  [dim]{Plain(string.Join(", ", m.Verdict.Reasons.Concat(m.Duties)))}[/]");
        (string Title, List<string> Rows)[] parts =
        [
            ("MACHINES", Aligned(machines)),
            ("ZONES", Aligned(p.Zones.Where(z => z.Verdict is not null).Select(z => (new[] { z.Name }, Said(z.Verdict!))))),
            ("ENTRANCES", Aligned(p.Entrances.Select(e => (new[] { e.Host, "for " + e.Users }, Plain(e.Machines))))),
            ("WORKLOADS", Aligned(p.Workloads.Select(w => (new[] { w.Name, $"{w.Ready}/{w.Replicas}" }, Said(w.Verdict))))),
            ("FINDINGS", [.. p.Check.Findings.Select(Headline)]),
            ("EVENTS", Aligned(p.Events.Take(10).Select(e => (new[] { $"{e.Time?.ToLocalTime():HH:mm:ss}", e.Reason }, Plain($"{e.Subject}: {e.Message}"))))),
        ];
        var most = parts.Max(part => part.Rows.Count);
        while (most > 1 && trouble.Length + 1 + parts.Sum(part => 1 + Math.Min(part.Rows.Count, most)) > height)
        {
            most--;
        }

        return trouble.Append($"[bold]{Said(p.Verdict)}[/]  {Plain(string.Join("; ", p.Verdict.Reasons))}").Concat(parts.Where(part => part.Rows.Count > 0).SelectMany(part =>
            part.Rows.Take(most).Select(row => "  " + row).Prepend($"[bold]{part.Title}[/]{(part.Rows.Count > most ? $" {most} of {part.Rows.Count}" : "")}")));
    }

    private static List<string> Aligned(IEnumerable<(string[] Cells, string Markup)> rows)
    {
        var all = rows.ToList();
        var widths = all.FirstOrDefault().Cells?.Select((_, column) => all.Max(r => r.Cells[column].Length) + 2).ToList();
        return [.. all.Select(r => Plain(string.Concat(r.Cells.Zip(widths!, (cell, width) => cell.PadRight(width)))) + r.Markup)];
    }

    private static string Headline(Finding f) => $"{Said(new(f.Level, Name(f.Level).PadRight(8), []))}  [bold]{Plain(f.Subject.ToString())}[/]: {Plain(f.Evidence)}";

    private static string Name(Level level) => level.ToString().ToLowerInvariant();

    private static string Said(Verdict verdict) =>
        $"{verdict.Level switch { null => "[green]✓", Level.Info => "[blue]○", Level.Warning => "[yellow]▲", _ => "[red]✕" }} {Plain(verdict.Text)}[/]";
}
