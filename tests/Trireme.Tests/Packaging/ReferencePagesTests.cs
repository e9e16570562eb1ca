using System.CommandLine;
using System.Text.RegularExpressions;
using Trireme.Commands;
using Trireme.Packaging;
using Trireme.TestKit;

namespace Trireme.Tests.Packaging;

/// <summary>The generated pages of the manual match the binary.</summary>
public sealed partial class ReferencePagesTests
{
    [Theory]
    [InlineData("annotations.md")]
    [InlineData("automatic-actions.md")]
    [InlineData("cli-reference.md")]
    [InlineData("configuration-reference.md")]
    public async Task The_committed_page_is_current(string page)
    {
        var stop = TestContext.Current.CancellationToken;
        using var folder = new TempDirectory();

        var command = CommandTable.Create().Parse(["packaging", "reference", folder.Path]);
        Assert.Equal(0, await command.InvokeAsync(cancellationToken: stop));

        var generated = await File.ReadAllTextAsync(folder[page], stop);
        var committed = await File.ReadAllTextAsync(
            Path.Combine(Commands.DocumentedCommandTests.FindRoot(), "docs/reference", page),
            stop
        );
        Assert.True(generated == committed, $"{page} is outdated. Run: ./trireme packaging reference docs/reference");
    }

    [Fact]
    public void The_table_of_names_has_exactly_those_of_the_source()
    {
        var source = Path.Combine(Commands.DocumentedCommandTests.FindRoot(), "src");
        var used = Directory
            .EnumerateFiles(source, "*.cs", SearchOption.AllDirectories)
            .Where(file => Path.GetFileName(file) != "NameTable.cs")
            .SelectMany(file => OwnName().Matches(File.ReadAllText(file)).Select(match => match.Value));
        var listed = NameTable
            .Settings.Concat(NameTable.Selectors)
            .Concat(NameTable.Reports)
            .Select(name => name.Name)
            .Concat(NameTable.Internal.Select(name => "trireme.dev/" + name));

        Assert.Equal(used.Distinct().Order(StringComparer.Ordinal), listed.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Help_text_is_escaped_and_machine_defaults_are_left_out()
    {
        var threshold = new Option<string>("--threshold") { Description = "a|b<1*", DefaultValueFactory = _ => "5" };
        var name = new LocalOption<string>("--name") { DefaultValueFactory = _ => "build-host" };

        var page = ReferencePages
            .Of(
                new RootCommand
                {
                    new Command("evict") { threshold, name },
                }
            )
            .First()
            .Text;

        Assert.Contains(@"| `--threshold THRESHOLD` | a\|b\<1\* (default: 5) |", page, StringComparison.Ordinal);
        Assert.DoesNotContain("build-host", page, StringComparison.Ordinal);
    }

    [GeneratedRegex(@"(check\.)?trireme\.dev/[\w-]+(\.[\w-]+)*")]
    private static partial Regex OwnName();
}
