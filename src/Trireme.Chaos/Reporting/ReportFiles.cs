using System.Text.Json;
using Trireme.Chaos.Evidence;
using Trireme.Primitives.Reports;

namespace Trireme.Chaos.Reporting;

/// <summary>A report for people, for scripts and for build servers.</summary>
public static class ReportFiles
{
    /// <summary>The name of the page in a run's folder.</summary>
    public const string Page = "report.html";

    /// <summary>As <c>docs/reference/json.md</c> has it.</summary>
    public static string Json(RunReport report) => JsonSerializer.Serialize(report, ReportJson.Default.RunReport);

    /// <summary>A test for each invariant, one for each fault, and one for the run itself, so that there is a failure whenever the run has not passed.</summary>
    public static string JUnit(RunReport report)
    {
        List<(string Class, string Name, double Seconds, string? Failure, string? Skipped, string Details)> cases =
        [
            .. report.Invariants.Select(i => (
                "invariants", i.Name, 0.0, i.Violations.Count > 0 ? i.Violations[0].Summary : null, i.Verdict == Verdict.Unchecked ? i.Unchecked ?? "nothing was observed" : null,
                string.Join('\n', i.Violations.SelectMany(v => new[] { v.Summary, Text(v.First), Text(v.Second) })))),
            .. report.Faults.Select((f, i) => (
                "faults", $"{i + 1} {f.Fault}", f.Ended - f.Began + (f.RecoverySeconds ?? 0), f.RecoverySeconds is null ? "the cluster was not seen to recover" : null, f.Missed, f.Machine)),
            ("run", "passed", 0, report.Failure, null, ""),
        ];
        return Markup.Of(
            $"""
            <?xml version="1.0" encoding="utf-8"?>
            <testsuites>
            <testsuite name="trireme chaos {report.Run.Plan}, seed {report.Run.Seed}" timestamp="{report.Run.Began.UtcDateTime:s}" time="{report.Run.To:0.###}"
              tests="{cases.Count}" failures="{cases.Count(c => c.Failure is not null)}" errors="0" skipped="{cases.Count(c => c is { Failure: null, Skipped: not null })}">
            {Markup.Each(cases, c => $"<testcase classname=\"{c.Class}\" name=\"{c.Name}\" time=\"{c.Seconds:0.###}\">{Result(c.Failure, c.Skipped, c.Details)}</testcase>\n")}</testsuite>
            </testsuites>
            """).ToString();

        static Markup Result(string? failure, string? skipped, string details) =>
            failure is not null ? Markup.Of($"<failure message=\"{failure}\">{details}</failure>") : skipped is not null ? Markup.Of($"<skipped message=\"{skipped}\"/>") : Markup.None;
    }

    /// <summary>A line of a history as plain text.</summary>
    public static string Text(Line line) => $"{line.From:0.000} to {line.To:0.000} s, {line.Who}: {line.Text}";

    /// <summary>Writes all three into a folder that is there.</summary>
    public static Task WriteAsync(RunReport report, string folder) => Task.WhenAll(
        File.WriteAllTextAsync(Path.Combine(folder, Page), ReportPage.Of(report)),
        File.WriteAllTextAsync(Path.Combine(folder, "report.json"), Json(report)),
        File.WriteAllTextAsync(Path.Combine(folder, "junit.xml"), JUnit(report)));
}
