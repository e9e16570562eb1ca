using System.CommandLine;
using Trireme.Commands;
using Trireme.Packaging;

namespace Trireme.Tests.Packaging;

/// <summary>Completion and man pages, of the program's real commands.</summary>
public sealed class CommandTreeTests
{
    private static readonly RootCommand s_root = CommandTable.Create();
    private static readonly DateOnly s_date = new(2026, 1, 2);

    [Theory]
    [InlineData("sta", "status")]
    [InlineData("lab power", "poweroff poweron")]
    [InlineData("status --out", "--output")]
    [InlineData("lab list --he", "--help")]
    [InlineData("lab list ", "--name --output --help")]
    [InlineData("lab list -o ", "json table")]
    [InlineData("lab list --output=j", "--output=json")]
    [InlineData("lab list --name -o --o", "--output")]
    [InlineData("init --dry-run --zo", "--zone")]
    [InlineData("completion ", "bash fish zsh")]
    [InlineData("completion bash ", "--help")]
    [InlineData("init --config ", "")]
    [InlineData("lab load ", "")]
    [InlineData("lab exec server-1 -- ls --", "")]
    [InlineData("status --vers", "")]
    [InlineData("pack", "")]
    [InlineData("__", "")]
    public void The_Tab_key_offers_what_may_stand_there(string typed, string offered) =>
        Assert.Equal(offered, string.Join(' ', Completion.Offers(s_root, typed.Split(' ')).Select(o => o.Word)));

    [Fact]
    public void Unfinished_words_reach_the_answer_as_they_were_typed()
    {
        string[] words = ["join", "@file", "--help", "--", "[suggest]", ""];
        var parsed = s_root.Parse([Completion.Question, "--", .. words]);

        Assert.Empty(parsed.Errors);
        Assert.Equal(words, parsed.GetValue<string[]>("WORD"));
    }

    [Fact]
    public void Every_command_that_help_lists_has_a_page_with_all_its_flags()
    {
        var pages = ManPages.Of(s_root, s_date).ToDictionary(p => p.File, p => p.Text.Replace(@"\-", "-", StringComparison.Ordinal));
        var commands = Below(s_root, "trireme").ToList();

        Assert.Equal(commands.Select(c => c.Name + ".1"), pages.Keys);
        Assert.All(commands, c => Assert.All(c.Command.Options.Where(flag => !flag.Hidden), flag => Assert.Contains($@"\fB{flag.Name}\fR", pages[c.Name + ".1"], StringComparison.Ordinal)));
        Assert.Contains("[default: /var/lib/trireme]", pages["trireme-init.1"], StringComparison.Ordinal);
        Assert.Contains(".B trireme lab kill\n\\fIMACHINE\\fR\n[\\fICOMPONENT\\fR]\n", pages["trireme-lab-kill.1"], StringComparison.Ordinal);

        static IEnumerable<(string Name, Command Command)> Below(Command command, string name) =>
            command.Subcommands.Where(c => !c.Hidden).SelectMany(c => Below(c, $"{name}-{c.Name}")).Prepend((name, command));
    }

    [Fact]
    public void A_page_shows_a_text_as_it_is_and_no_default_of_the_machine_that_made_it()
    {
        var command = new Command("any", @".so 'a\b' é") { new LocalOption<string>("--name") { DefaultValueFactory = _ => "builder" } };
        var page = Assert.Single(ManPages.Of(command, s_date)).Text;

        Assert.Contains("\n" + @"\&.so \(aqa\eb\(aq \[u00E9].", page, StringComparison.Ordinal);
        Assert.DoesNotContain("builder", page, StringComparison.Ordinal);
    }
}
