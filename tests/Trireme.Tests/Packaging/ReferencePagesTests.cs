using System.CommandLine;
using Trireme.Commands;
using Trireme.Packaging;
using Trireme.TestKit;

namespace Trireme.Tests.Packaging;

/// <summary>The generated pages of the manual match the binary.</summary>
public sealed class ReferencePagesTests
{
    [Theory]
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
}
