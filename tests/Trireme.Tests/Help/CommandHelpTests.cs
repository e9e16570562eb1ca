using System.CommandLine;
using Trireme.Commands;
using Trireme.Packaging;
using Trireme.Tests.Commands;

namespace Trireme.Tests.Help;

public sealed class CommandHelpTests
{
    private static readonly RootCommand s_root = CommandTable.Create();

    [Fact]
    public void The_overview_has_at_most_25_commands_and_says_where_the_others_are()
    {
        var help = HelpOf("");

        var listed = s_root
            .Children()
            .Where(command => help.Contains($"\n  {command.Name} ", StringComparison.Ordinal));
        Assert.InRange(listed.Count(), 20, 25);
        Assert.Contains(
            $"--all' for {s_root.Children().Count() - listed.Count()} more",
            help,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Help_shows_one_spelling_for_list_status_cancel_and_restore()
    {
        var commands = Below(s_root).ToList();
        var flags = commands.SelectMany(command => command.Flags()).Select(flag => flag.Name);

        Assert.DoesNotContain(commands, command => command.Name == "ls");
        Assert.Empty(flags.Intersect(["--status", "--abort"]));
        Assert.Equal(
            ["trireme storage backup restore", "trireme backup restore", "trireme restore"],
            commands.Where(command => command.Name == "restore").Select(command => command.FullName())
        );

        static IEnumerable<Command> Below(Command command) => command.Children().SelectMany(Below).Prepend(command);
    }

    [Theory]
    [InlineData("lab", "-o json")]
    [InlineData("storage backup", "shop/data")]
    [InlineData("token", "")]
    public void Ls_is_accepted_for_list(string group, string arguments)
    {
        var (ls, list) = (s_root.Parse($"{group} ls {arguments}"), s_root.Parse($"{group} list {arguments}"));

        Assert.Empty(ls.Errors);
        Assert.Same(list.Action, ls.Action);
    }

    [Theory]
    [InlineData("lab ls")]
    [InlineData("etcd snapshot")]
    [InlineData("etcd snapshot restore")]
    [InlineData("etcd recover")]
    public void A_former_spelling_has_its_help(string command)
    {
        Assert.Matches($"(?s)Usage:\n[^\n]* {command} .*Options:", HelpOf(command));
        Assert.True(s_root.Parse(command).CommandResult.Command.Hidden);
    }

    [Fact]
    public void The_full_overview_lists_every_command_with_setup_first()
    {
        var help = HelpOf("--all");

        Assert.All(s_root.Children(), command => Assert.Matches($"\n  {command.Name}  +[A-Z]", help));
        Assert.Matches("(?s)Cluster setup:\n  cluster [^\n]*\n  init .*\nComponents.*\n  proxy ", help);
        Assert.DoesNotContain("packaging", help, StringComparison.Ordinal);
    }

    [Fact]
    public void Every_operator_command_has_examples() =>
        Assert.All(s_root.Children().Select(command => command.Name).Except(Interruption.SelfManaged), name =>
            Assert.Matches($"(?s)Usage:.*Examples:.*trireme {name}", HelpOf(name))
        );

    [Fact]
    public void Examples_are_also_in_the_reference_and_the_man_pages()
    {
        var reference = ReferencePages.Of(s_root).First().Text;
        var man = ManPages.Of(s_root, default).Single(page => page.File == "trireme-etcd-defrag.1").Text;

        Assert.All(CommandExamples.All, example =>
            Assert.Contains($"`{example.Line}`", reference, StringComparison.Ordinal)
        );
        Assert.Contains("\"EXAMPLES\"\n.TP\ntrireme etcd defrag\n", man, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("help etcd", 0)]
    [InlineData("etcd", 2)]
    public async Task Help_is_shown_without_the_flag(string line, int exitCode)
    {
        var result = await Cli.Command(line.Split(' ')).RunAsync(TestContext.Current.CancellationToken);

        Assert.Equal(exitCode, result.ExitCode);
        Assert.Contains("remove-member", exitCode == 0 ? result.Output : result.Errors, StringComparison.Ordinal);
    }

    private static string HelpOf(string command)
    {
        using var output = new StringWriter();
        Assert.Equal(0, s_root.Parse($"{command} --help").Invoke(new InvocationConfiguration { Output = output }));
        return output.ToString();
    }
}
