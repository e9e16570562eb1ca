using System.Globalization;
using System.Text.RegularExpressions;
using Trireme.EndToEnd.Checks;
using Trireme.TestKit;

namespace Trireme.EndToEnd;

/// <summary>Every line of the README's tour does what it says, and its conformance figure is that of the report.</summary>
[Collection<OwnLabs>]
public partial class ReadmeTests
{
    [Fact]
    public async Task The_tour_of_the_README_runs_from_its_first_to_its_last_line()
    {
        var readme = await File.ReadAllTextAsync(Path.Combine(Repository.Root, "README.md"), TestContext.Current.CancellationToken);
        var tour = Tour().Match(readme).Groups[1].Value.Trim();
        Assert.True(tour.Split('\n').Length > 10, "the tour was not found");

        // A lab of its own name beside whatever the user has, and without a way out, as no test may talk to the world.
        var script = TriremeLine().Replace(tour, "$0 --name tour").Replace("./trireme up", "./trireme up --no-egress", StringComparison.Ordinal);
        try
        {
            await RunTourAsync(script);
        }
        finally
        {
            await LabFixture.TriremeAsync("down", "--name", "tour");
        }
    }

    [Theory]
    [InlineData("true", "ture", "exit code 127")]
    [InlineData("Ready", "NotReady", "did not print ' Ready '")]
    [InlineData("still sailing", "(0 rows)", "did not print 'still sailing'")]
    public async Task A_mistyped_line_or_a_wrong_result_in_a_tour_is_found(string right, string wrong, string reason)
    {
        const string Script = "true\necho 'server-1 Ready 1m' 'successfully rolled out' 'still sailing'";
        await RunTourAsync(Script);

        await Violation.IsFoundAsync(reason, () => RunTourAsync(Script.Replace(right, wrong, StringComparison.Ordinal)));
    }

    [Fact]
    public async Task The_conformance_figure_matches_the_report_and_failed_or_skipped_tests_are_found()
    {
        var passed = AssertConformanceFigure(await File.ReadAllTextAsync(Path.Combine(Repository.Root, "docs/test-results/conformance.md")));

        using var folder = new TempDirectory();
        string[] states = ["failed", "skipped", .. Enumerable.Repeat("passed", passed - 2)];
        var cases = states.Select((state, index) => $"<testcase name='[sig-node] {index} [Conformance]' status='{state}'/>");
        await File.WriteAllTextAsync(folder["report.xml"], $"<testsuite>{string.Concat(cases)}</testsuite>");
        var page = await Shell.RunAsync("dotnet", ["run", "eng/conformance.cs", "--", folder["report.xml"]]);

        Violation.IsFound($"{passed - 2} of {passed} pass", () => AssertConformanceFigure(page));
    }

    /// <returns>How many tests passed.</returns>
    private static int AssertConformanceFigure(string page)
    {
        var totals = page.Split('\n').Single(line => line.StartsWith("| all |", StringComparison.Ordinal));
        var counts = totals.Split('|')[2..^1].Select(cell => int.Parse(cell, CultureInfo.InvariantCulture)).ToList();
        var figure = $"| {counts[0]} of {counts.Sum()} pass";
        Assert.True(File.ReadAllText(Path.Combine(Repository.Root, "README.md")).Contains(figure, StringComparison.Ordinal), $"the README does not say '{figure}'");
        return counts[0];
    }

    private static async Task RunTourAsync(string script)
    {
        var output = await Shell.RunAsync("/bin/bash", ["-exuc", script], timeout: TimeSpan.FromMinutes(20));

        // Without the spaces, NotReady would match.
        foreach (var expected in (string[])[" Ready ", "still sailing", "successfully rolled out"])
        {
            Assert.True(output.Contains(expected, StringComparison.Ordinal), $"the tour did not print '{expected}':\n{output}");
        }
    }

    [GeneratedRegex("<!-- tour -->\\s*```sh\\s*(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Tour();

    [GeneratedRegex(@"\./trireme (lab )?[a-z]+")]
    private static partial Regex TriremeLine();
}
