using Spectre.Console;
using Trireme.Audit.Checking;
using Trireme.Audit.Findings;
using Trireme.Audit.Machines;
using Trireme.Audit.Model;
using Trireme.Audit.Reading;

namespace Trireme.Output;

/// <summary>Findings for the terminal.</summary>
internal static class AuditText
{
    private const int Bold = 1;
    private const int Dim = 2;
    private const int Red = 31;
    private const int Yellow = 33;
    private const int Blue = 34;
    private const int Cyan = 36;

    /// <summary>Writes findings at or above a level. Lines are not wrapped, so commands can be copied.</summary>
    public static void Write(CheckReport report, Level from)
    {
        foreach (var finding in report.Findings.Where(f => f.Level >= from))
        {
            Console.WriteLine(string.Join('\n', LinesOf(finding)) + "\n");
        }

        foreach (var line in Tolerance.Describe(report.Tolerances))
        {
            Console.WriteLine(Printable(line));
        }

        foreach (var advisory in report.Advisories)
        {
            Console.WriteLine($"{Styled(Yellow, $"Known flaw (as of {KnownDefects.AsOf:O}):")} {Printable(advisory)}");
        }

        foreach (var what in report.Unseen)
        {
            Console.WriteLine($"Not checked: {Printable(what)}");
        }

        var counts = Enum.GetValues<Level>()
            .OrderDescending()
            .Select(level => $"{report.Findings.Count(f => f.Level == level)} {Name(level)}");
        var objects = report.Checked == 1 ? "1 object" : $"{report.Checked} objects";
        var hint = report.Findings.Any(f => f.Level < from) ? "; --level info shows all" : "";
        Console.WriteLine(
            $"Checked {objects}: {Styled(Bold, string.Join(", ", counts))}, {report.Ignored} ignored{hint}"
        );
    }

    private static IEnumerable<string> LinesOf(Finding finding)
    {
        var (color, symbol) = finding.Level switch
        {
            Level.Info => (Blue, '○'),
            Level.Warning => (Yellow, '▲'),
            _ => (Red, '✕'),
        };
        var level = Styled(color, $"{symbol} {Name(finding.Level), -8}");
        yield return $"{level}  {Styled(Bold, finding.Subject.ToString())}: {Printable(finding.Evidence)}";

        var isInManifest = finding.File is not null || finding.Line is not null;
        if (isInManifest)
        {
            yield return Row("File", new SourceLocation(finding.File, finding.Line).ToString());
        }

        yield return Row("Impact", finding.Dies);
        yield return Row("Duration", finding.Lasts);
        yield return Row("Fix", finding.Mend.Text);
        if (isInManifest && finding.Mend.Arguments is ["kubectl", "patch", .., var patch])
        {
            yield return Row("", "Merge into the manifest: ") + Styled(Cyan, patch);
        }
        else if (finding.Mend.Command is { } command)
        {
            yield return Row("", isInManifest ? "In a cluster: " : "") + Styled(Cyan, command);
        }

        yield return Row("Rule", finding.Link);
    }

    private static string Row(string label, string text) => $"  {Styled(Dim, label.PadRight(10))}{Printable(text)}";

    // Spectre's markup lays out every word, which is too slow for thousands of findings.
    private static string Styled(int style, string text) =>
        AnsiConsole.Profile.Capabilities is { Ansi: true, ColorSystem: not ColorSystem.NoColors }
            ? $"\e[{style}m{Printable(text)}\e[0m"
            : Printable(text);

    private static string Printable(string text) => string.Concat(text.Select(c => char.IsControl(c) ? ' ' : c));

    private static string Name(Level level) => level.ToString().ToLowerInvariant();
}
