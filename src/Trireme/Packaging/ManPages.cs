using System.Collections;
using System.CommandLine;
using System.Globalization;
using System.Text;
using Trireme.Api;

namespace Trireme.Packaging;

/// <summary>A page in man(7) for each command, of the same words as its <c>--help</c>.</summary>
internal static class ManPages
{
    private const string AboutAll = """
        .SH "EXIT STATUS"
        0 success, 1 failure, 2 usage error, 3 port or address unavailable,
        4 datastore unusable, 5 \fBcheck\fR has findings, 130 interrupted.
        """;

    /// <summary>All pages, each with the name of its file: <c>trireme-lab-kill.1</c>.</summary>
    /// <param name="root">The program's commands.</param>
    /// <param name="date">Stands at the foot of each.</param>
    public static IEnumerable<(string File, string Text)> Of(Command root, DateOnly date) => Of(root, ["trireme"], date);

    /// <summary>The placeholder for the value of a flag or argument, or its choices.</summary>
    public static string ValueName(Symbol symbol, string? helpName) =>
        helpName ?? (symbol.Choices().Any() ? string.Join('|', symbol.Choices()) : symbol.Name.TrimStart('-').ToUpperInvariant());

    /// <summary>Describes the argument's default, if it has one.</summary>
    public static string? Remark(Argument argument) =>
        argument.HasDefaultValue ? Default(argument.GetDefaultValue()) : null;

    /// <summary>Says that the flag is required, or describes its default.</summary>
    public static string? Remark(Option flag) => flag switch
    {
        { Required: true } => "required",
        { HasDefaultValue: false } => null,
        ILocalOption => "--help shows the default on this machine",
        _ => Default(flag.GetDefaultValue()),
    };

    private static IEnumerable<(string File, string Text)> Of(Command command, string[] path, DateOnly date) =>
        command.Children().SelectMany(child => Of(child, [.. path, child.Name], date)).Prepend((NameOf(path) + ".1", string.Join('\n', Page(command, path, date)) + "\n"));

    private static IEnumerable<string> Page(Command command, string[] path, DateOnly date)
    {
        var description = command.Description ?? "";
        string[] child = !command.Children().Any() ? [] : command.Action is null ? [@"\fICOMMAND\fR"] : [@"[\fICOMMAND\fR]"];
        string[] synopsis = [$".B {Escape(string.Join(' ', path))}", .. child, .. command.Arguments.Select(Usage), @"[\fIOPTIONS\fR]"];
        return
        [
            $".TH {Escape(NameOf(path).ToUpperInvariant())} 1 {date.ToString("O", CultureInfo.InvariantCulture)} \"Trireme {ProductVersion.Trireme}\" \"Trireme Manual\"",

            // Flags and paths must not be hyphenated, and a line that holds a long one cannot be justified.
            ".nh",
            ".ad l",
            .. Section("NAME", [$@"{Escape(NameOf(path))} \- {Escape(command.Summary())}"]),
            .. Section("SYNOPSIS", synopsis),
            .. Section("DESCRIPTION", [Escape(Sentence(description))]),
            .. Section("COMMANDS", command.Children().Select(c => Entry(Link([.. path, c.Name]), c.Description))),
            .. Section("ARGUMENTS", command.Arguments.Where(a => a.Description is not null).Select(Entry)),
            .. Section("OPTIONS", command.Flags().Select(Entry)),
            .. Section("EXAMPLES", CommandExamples.Of(command).Select(e => Entry(Escape(e.Line), e.Purpose))),
            .. path.Length == 1 ? [AboutAll] : Section("SEE ALSO", [string.Join(", ", Enumerable.Range(1, path.Length - 1).Select(length => Link(path[..length])))]),
        ];
    }

    private static string[] Section(string title, IEnumerable<string> lines) => lines.Any() ? [$".SH \"{title}\"", .. lines] : [];

    private static string Entry(Argument argument) =>
        Entry(Value(argument, argument.HelpName), argument.Description, Remark(argument));

    private static string Entry(Option flag) => Entry(
        string.Join(", ", flag.Spellings().Select(s => $@"\fB{Escape(s)}\fR")) + (flag.TakesValue() ? " " + Value(flag, flag.HelpName) : ""),
        flag.Description,
        Remark(flag));

    private static string Entry(string label, string? description, string? remark = null) =>
        $".TP\n{label}\n{Escape(Sentence(description ?? ""))}{(remark is null ? "" : $"\n[{Escape(remark)}]")}";

    private static string Usage(Argument argument)
    {
        var value = Value(argument, argument.HelpName) + (argument.Arity.MaximumNumberOfValues > 1 ? "..." : "");
        return argument.Arity.MinimumNumberOfValues == 0 ? $"[{value}]" : value;
    }

    private static string Value(Symbol symbol, string? helpName) =>
        $@"\fI{Escape(ValueName(symbol, helpName))}\fR";

    private static string? Default(object? value) => Show(value) is { Length: > 0 } shown ? "default: " + shown : null;

    private static string? Show(object? value) => value switch
    {
        false => null,
        true => "true",
        TimeSpan duration => string.Create(CultureInfo.InvariantCulture, $"{duration.TotalSeconds}s"),
        IEnumerable list and not string => string.Join(',', list.Cast<object>().Select(Show)),
        _ => Convert.ToString(value, CultureInfo.InvariantCulture),
    };

    private static string NameOf(string[] path) => string.Join('-', path);

    private static string Link(string[] path) => $@"\fB{Escape(NameOf(path))}\fR(1)";

    private static string Sentence(string text) => text is "" or [.., '.' or '?'] ? text : text + ".";

    // groff_char(7): what is shown can be pasted into a shell. A line that begins with a period would be a request.
    private static string Escape(string text)
    {
        var escaped = new StringBuilder(text.StartsWith('.') ? @"\&" : "");
        foreach (var character in text.ReplaceLineEndings(" ").EnumerateRunes())
        {
            escaped.Append(character.Value switch
            {
                '\\' => @"\e",
                '-' => @"\-",
                '\'' => @"\(aq",
                '"' => @"\(dq",
                ',' or '|' => $@"{character}\:", // a long list may be broken there
                '`' => @"\(ga",
                '^' => @"\(ha",
                '~' => @"\(ti",
                > 127 => string.Create(CultureInfo.InvariantCulture, $@"\[u{character.Value:X4}]"),
                _ => character.ToString(),
            });
        }

        return escaped.ToString();
    }
}
