using System.Text.RegularExpressions;

namespace Trireme.Repository.Tests;

/// <summary>The support matrix says "Tested", and the security pages promise, only what a runner repeats.</summary>
public partial class SupportMatrixTests
{
    [Fact]
    public async Task Every_tested_row_names_tests_that_exist()
    {
        var tests = ClassesIn("tests").Concat(await SystemTestSandbox.ListTestsAsync()).ToHashSet();
        var rows = File.ReadLines(Path.Combine(Checkout.Root, "docs/test-results/support-matrix.md"))
            .SkipWhile(line => !line.StartsWith("## ", StringComparison.Ordinal))
            .Where(line => line.StartsWith("| ", StringComparison.Ordinal))
            .Where(line => !line.Contains("| Status |", StringComparison.Ordinal))
            .ToList();

        Assert.NotEmpty(rows);
        Assert.All(rows, row => Assert.True(IsJustified(row, tests), row));
    }

    [Fact]
    public async Task The_statuses_and_the_marked_figures_are_those_of_the_qualification_record()
    {
        using var sandbox = new SystemTestSandbox();

        Assert.Empty(await sandbox.OutputOfAsync($"'{Checkout.Root}/tests/system/run' --check-pages"));
    }

    [Theory]
    [InlineData("| A | Tested | | |")]
    [InlineData("| A | Tested | `known`, `removed` | |")]
    [InlineData("| A | Tested | `known` |")]
    [InlineData("| A | Tried | | Also tested on arm64 |")]
    [InlineData("| A | Verified | | |")]
    public void A_claim_without_a_test_is_found(string row) => Assert.False(IsJustified(row, ["known"]));

    [Theory]
    [InlineData("docs/concepts/security.md", "tests/Trireme.EndToEnd/Attacks")]
    [InlineData("docs/reference/security-controls.md", "tests")]
    public void Every_promise_of_security_names_tests_that_exist(string page, string folder)
    {
        var tests = ClassesIn(folder).ToHashSet();
        var rows = File.ReadLines(Path.Combine(Checkout.Root, page))
            .SkipWhile(line => !line.EndsWith("| Tests |", StringComparison.Ordinal))
            .Skip(2)
            .TakeWhile(line => line.Length > 0)
            .ToList();

        Assert.NotEmpty(rows);
        Assert.All(rows, row => Assert.True(IsPromiseTested(row, tests), row));
    }

    private static IEnumerable<string> ClassesIn(string folder) =>
        Checkout
            .Sources(folder, "*Tests.cs")
            .SelectMany(file => TestClass().Matches(File.ReadAllText(file)))
            .Select(match => match.Groups[1].Value);

    private static bool IsPromiseTested(string row, HashSet<string> tests) =>
        row.Split('|', StringSplitOptions.TrimEntries) is [.., var promise, var names, ""]
        && (promise.Length == 0 || names.Split(", ").All(name => tests.Contains(name.Trim('`'))));

    private static bool IsJustified(string row, HashSet<string> tests) =>
        row.Split('|', StringSplitOptions.TrimEntries) switch
        {
            ["", _, "Tested" or "Aided" or "Failed" or "Automated", var names, _, ""] => names
                .Split(", ")
                .All(name => tests.Contains(name.Trim('`'))),
            ["", _, "Tried" or "Untested", "", var scope, ""] => !Tested().IsMatch(scope),
            _ => false,
        };

    [GeneratedRegex(@"\bclass (\w+Tests)\b")]
    private static partial Regex TestClass();

    [GeneratedRegex(@"\b[Tt]ested\b")]
    private static partial Regex Tested();
}
