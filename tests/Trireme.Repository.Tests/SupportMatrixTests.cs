using System.Text.RegularExpressions;

namespace Trireme.Repository.Tests;

/// <summary>The support matrix says "Tested" only of what a runner repeats.</summary>
public partial class SupportMatrixTests
{
    [Fact]
    public async Task Every_tested_row_names_tests_that_exist()
    {
        var tests = Checkout
            .Sources("tests", "*Tests.cs")
            .SelectMany(file => TestClass().Matches(File.ReadAllText(file)))
            .Select(match => match.Groups[1].Value)
            .Concat(await SystemTestSandbox.ListTestsAsync())
            .ToHashSet();
        var rows = File.ReadLines(Path.Combine(Checkout.Root, "docs/test-results/support-matrix.md"))
            .SkipWhile(line => !line.StartsWith("## ", StringComparison.Ordinal))
            .Where(line => line.StartsWith("| ", StringComparison.Ordinal))
            .Where(line => !line.Contains("| Status |", StringComparison.Ordinal))
            .ToList();

        Assert.NotEmpty(rows);
        Assert.All(rows, row => Assert.True(IsJustified(row, tests), row));
    }

    [Theory]
    [InlineData("| A | Tested | | |")]
    [InlineData("| A | Tested | `known`, `removed` | |")]
    [InlineData("| A | Tested | `known` |")]
    [InlineData("| A | Tried | | Also tested on arm64 |")]
    [InlineData("| A | Verified | | |")]
    public void A_claim_without_a_test_is_found(string row) => Assert.False(IsJustified(row, ["known"]));

    private static bool IsJustified(string row, HashSet<string> tests) =>
        row.Split('|', StringSplitOptions.TrimEntries) switch
        {
            ["", _, "Tested", var names, _, ""] => names.Split(", ").All(name => tests.Contains(name.Trim('`'))),
            ["", _, "Tried" or "Untested", "", var scope, ""] => !Tested().IsMatch(scope),
            _ => false,
        };

    [GeneratedRegex(@"\bclass (\w+Tests)\b")]
    private static partial Regex TestClass();

    [GeneratedRegex(@"\b[Tt]ested\b")]
    private static partial Regex Tested();
}
