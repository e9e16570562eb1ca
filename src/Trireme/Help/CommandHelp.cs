using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using Trireme.Packaging;

namespace Trireme.Help;

/// <summary>Top-level commands that help lists under one heading.</summary>
internal sealed record CommandGroup(string Title, Command[] Commands);

/// <summary><c>--help</c>: grouped commands at the top level; below it, the library's page and examples.</summary>
internal sealed class CommandHelp(IReadOnlyList<CommandGroup> groups, string[] common, Option<bool> all)
    : SynchronousCommandLineAction
{
    public override bool ClearsParseErrors => true;

    public override int Invoke(ParseResult parseResult)
    {
        var output = parseResult.InvocationConfiguration.Output;
        var command = parseResult.CommandResult.Command;
        if (command is RootCommand)
        {
            WriteOverview(command, showsAll: parseResult.GetResult(all) is { Implicit: false }, output);
            return 0;
        }

        // The library prints nothing for a hidden command, but whoever typed its name wants its help.
        var isHidden = command.Hidden;
        command.Hidden = false;
        var exitCode = new HelpAction().Invoke(parseResult);
        command.Hidden = isHidden;
        if (CommandExamples.Of(command) is [_, ..] examples)
        {
            output.WriteLine("Examples:");
            output.WriteLine(string.Join("\n\n", examples.Select(e => $"  # {e.Purpose}\n  {e.Line}")));
        }

        return exitCode;
    }

    private void WriteOverview(Command root, bool showsAll, TextWriter output)
    {
        output.WriteLine($"{root.Description}\n\nUsage:\n  trireme COMMAND [options]");
        var shown = root.Children().Where(command => showsAll || common.Contains(command.Name)).ToList();
        var width = shown.Max(command => command.Name.Length);
        foreach (var group in groups.Where(group => group.Commands.Any(shown.Contains)))
        {
            output.WriteLine($"\n{group.Title}:");
            foreach (var command in group.Commands.Where(shown.Contains))
            {
                output.WriteLine($"  {command.Name.PadRight(width)}  {command.Summary()}");
            }
        }

        if (!showsAll)
        {
            // Released versions look for 'storage-agent' in this text before they let a cluster with storage upgrade.
            var others = root.Children().Count() - shown.Count;
            output.WriteLine(
                $"\nRun 'trireme --help --all' for {others} more commands, such as import and storage-agent."
            );
            output.WriteLine("Run 'trireme COMMAND --help' for a command's options and examples.");
            return;
        }

        output.WriteLine("\nOptions:");
        foreach (var flag in root.Flags())
        {
            output.WriteLine($"  {string.Join(", ", flag.Spellings()).PadRight(width)}  {flag.Description}");
        }

        output.WriteLine("\nRun 'trireme COMMAND --help' for a command's options and examples.");
    }
}
