using System.Text.RegularExpressions;

namespace Trireme.EndToEnd.Pages;

/// <summary>What counts as a command of a page: for the tests that run them, and for the one of the repository that looks for those which none runs.</summary>
internal static partial class CodeBlocks
{
    /// <summary>The lines of blocks that are indented, or fenced without a language or with a shell's, without comments. A block that begins with <c>name:</c> holds settings.</summary>
    public static List<string> CommandsOf(string markdown) =>
    [
        .. Block().Matches(markdown)
            .Where(block => block.Groups["kind"].Value is "" or "sh" or "bash" or "shell" or "console" && !Setting().IsMatch(block.Groups["body"].Value))
            .SelectMany(block => block.Groups["body"].Value.Replace("\\\n", " ", StringComparison.Ordinal).Split('\n'))
            .Select(line => Comment().Replace(line, "").Trim()).Where(line => line.Length > 0).Distinct(),
    ];

    /// <summary>The command that is these words, or else the only one that begins with them.</summary>
    /// <exception cref="InvalidDataException">There is none, or more than one.</exception>
    public static string Choose(string page, string markdown, string start)
    {
        var found = CommandsOf(markdown).FindAll(command => command.StartsWith(start, StringComparison.Ordinal));
        return found.Contains(start) ? start : found is [var only] ? only : throw new InvalidDataException($"{page} has {found.Count} commands that begin with: {start}");
    }

    [GeneratedRegex(@"^ *```(?<kind>\w*)\n(?<body>.*?)^ *```|(?<=\n\n)(?<body>(?: {4}[^\n]*\n?)+)", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Block();

    [GeneratedRegex(@"^\s*\w+:\s")]
    private static partial Regex Setting();

    [GeneratedRegex(@"(^|\s)#( .*)?$")]
    private static partial Regex Comment();
}
