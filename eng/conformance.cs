// Writes docs/test-results/conformance.md from what Kubernetes' conformance suite reports (ginkgo's --junit-report):
//   dotnet run eng/conformance.cs -- REPORT.xml... > docs/test-results/conformance.md
// Of a test that ran more than once the last report counts, and the page says that it had failed before.
#:property PublishAot=false
using System.Text.RegularExpressions;
using System.Xml.Linq;

if (args.Length == 0 || !args.All(File.Exists))
{
    Console.Error.WriteLine("usage: dotnet run eng/conformance.cs -- REPORT.xml...");
    return 2;
}

var reports = args.Select(path => XDocument.Load(path)).ToList();
var groups = reports.SelectMany(r => r.Descendants("testcase"))
    .GroupBy(test => (string)test.Attribute("name")!, test => (string)test.Attribute("status")!)
    .Where(runs => runs.Key.Contains("[Conformance]", StringComparison.Ordinal))
    .Select(runs => (Group: Regex.Match(runs.Key, @"\[sig-([a-z-]+)\]").Groups[1].Value, Name: Regex.Replace(runs.Key, @"\s*\[[^\]]*\]", "").Trim(), State: StateOf(runs)))
    .OrderBy(test => test.Group, StringComparer.Ordinal).ThenBy(test => test.Name, StringComparer.Ordinal)
    .GroupBy(test => test.Group, test => (test.Name, test.State))
    .ToList();

Console.WriteLine($"""
    # Conformance

    Kubernetes' own suite against a lab of three servers, on {reports.SelectMany(r => r.Descendants("testsuite")).Max(s => (string?)s.Attribute("timestamp"))?[..10]}. Written by `eng/conformance.cs`;
    [CONTRIBUTING.md](../../CONTRIBUTING.md#conformance) says how the suite was run, [limits.md](../reference/limits.md) what is missing. This is no certification.
    What the suite does not see: [differences.md](../reference/differences.md).

    | group | passed | failed | not run |
    |---|---|---|---|
    """);
groups.ForEach(group => Count($"[{group.Key}](#{group.Key})", [.. group]));
Count("all", [.. groups.SelectMany(group => group)]);
foreach (var group in groups)
{
    Console.WriteLine($"\n## {group.Key}\n\n| state | test |\n|---|---|");
    foreach (var (name, state) in group.OrderBy(test => test.State == "passed"))
    {
        Console.WriteLine($"| {state} | {name} |");
    }
}

return 0;

static string StateOf(IEnumerable<string> runs) => runs.Where(run => run is not ("skipped" or "pending")).ToArray() switch
{
    [] => "not run",
    [.. var before, "passed"] => before.All(run => run == "passed") ? "passed" : "passed when run again",
    _ => "failed",
};

static void Count(string title, List<(string Name, string State)> tests)
{
    int Of(string state) => tests.Count(test => test.State.StartsWith(state, StringComparison.Ordinal));
    Console.WriteLine($"| {title} | {Of("passed")} | {Of("failed")} | {Of("not run")} |");
}
