using System.CommandLine;

namespace Trireme.Commands;

/// <summary>Keeps released spellings of commands working, without showing them in help.</summary>
internal static class FormerSpellings
{
    /// <summary>Marks a second spelling of a command.</summary>
    public static Command Hide(this Command command)
    {
        command.Hidden = true;
        return command;
    }

    /// <summary>Accepts <c>ls</c> for each <c>list</c>. The parser's own aliases would show in help.</summary>
    public static void AddLs(Command parent)
    {
        foreach (var child in parent.Subcommands)
        {
            AddLs(child);
        }

        if (parent.Subcommands.FirstOrDefault(child => child.Name == "list") is not { } list)
        {
            return;
        }

        var copy = new Command("ls", list.Description) { Action = list.Action };
        list.Options.ToList().ForEach(copy.Options.Add);
        list.Arguments.ToList().ForEach(copy.Arguments.Add);
        parent.Subcommands.Add(copy.Hide());
    }
}
