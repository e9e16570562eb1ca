using System.Text.RegularExpressions;
using Trireme.EndToEnd.Pages;

namespace Trireme.Repository.Tests;

/// <summary>No page has a command in a block that no test runs, unless the contents say so and why.</summary>
public partial class PageCommandTests
{
    private static readonly string s_tests = string.Join('\n', Checkout.Sources("tests/Trireme.EndToEnd").Select(File.ReadAllText));

    [Fact]
    public void Every_command_in_a_block_is_run_by_a_test_or_excused()
    {
        var pages = Directory.EnumerateFiles(Checkout.Root, "*.md").Concat(((string[])["docs", "examples", "src"]).SelectMany(folder => Checkout.Sources(folder, "*.md"))).Select(Checkout.Relative);
        var commands = pages.SelectMany(page => CodeBlocks.CommandsOf(NotFollowed(page)).Select(command => (Page: page, Command: command))).ToList();

        Assert.True(commands.Count > 50, $"only {commands.Count} commands were found");
        var missing = commands.Except(TakenByTests()).Except(Excused()).Select(c => $"{c.Page}: {c.Command}").ToList();
        Assert.True(missing.Count == 0, $"No test takes these by PageCommand.Of, and docs/README.md does not say why:\n{string.Join('\n', missing)}");
    }

    [Fact]
    public void No_command_is_excused_that_a_test_runs() => Assert.Empty(Excused().Intersect(TakenByTests()));

    [Theory]
    [InlineData("Run\n\n    one   # first\n    two '#'\n\nand `three`.", "one", "two '#'")]
    [InlineData("```sh\n# first\none \\\ntwo\n```\n\n```\nthree\n```", "one  two", "three")]
    [InlineData("Set\n\n    name: value\n    - more\n\n```yaml\n\n    deep\n```\n\n```text\nsaid\n```")]
    public void Commands_are_told_from_comments_settings_and_output(string markdown, params string[] commands) => Assert.Equal(commands, CodeBlocks.CommandsOf(markdown));

    internal static IEnumerable<(string Page, string Command)> TakenByTests() => Taken().Matches(s_tests).Select(call => Find(call.Groups["page"].Value, call.Groups["start"].Value));

    private static IEnumerable<(string Page, string Command)> Excused() =>
        from row in Excuse().Matches(Read("docs/README.md"))
        from start in row.Groups["start"].Captures
        select Find(Checkout.Relative(Path.Combine(Checkout.Root, "docs", row.Groups["page"].Value)), start.Value);

    private static (string Page, string Command) Find(string page, string start) => (page, CodeBlocks.Choose(page, Read(page), start));

    /// <summary>A page without what a test follows as a whole: the README's tour, and the fenced blocks of a tutorial.</summary>
    private static string NotFollowed(string page) =>
        page == "README.md" ? Tour().Replace(Read(page), "")
        : page.StartsWith("docs/tutorials/", StringComparison.Ordinal)
            && (s_tests.Contains($"Tutorial.Read(\"{Path.GetFileName(page)}\")", StringComparison.Ordinal) || (Read("tests/system/gitops-test") + Read("tests/system/two-sides-test")).Contains(page, StringComparison.Ordinal)) ? Fence().Replace(Read(page), "")
        : Read(page);

    private static string Read(string page) => File.ReadAllText(Path.Combine(Checkout.Root, page));

    [GeneratedRegex("""PageCommand\.Of\("(?<page>[^"]+)", "(?<start>[^"]+)"\)""")]
    private static partial Regex Taken();

    [GeneratedRegex(@"^\| \[[^]]+\]\((?<page>[^)]+)\) \| (?:`(?<start>[^`]+)`,? )+\| \w", RegexOptions.Multiline)]
    private static partial Regex Excuse();

    [GeneratedRegex("<!-- tour -->\\s*```.*?```", RegexOptions.Singleline)]
    private static partial Regex Tour();

    [GeneratedRegex("```.*?```", RegexOptions.Singleline)]
    private static partial Regex Fence();
}
