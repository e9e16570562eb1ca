using System.Text.RegularExpressions;

namespace Trireme.Api.Corefiles;

/// <summary>One line of a Corefile, with the block in braces that follows it.</summary>
internal sealed partial class Directive(string file, int line)
{
    private const int MaxDepth = 8;

    public List<string> Words { get; } = [];

    public List<Directive> Block { get; } = [];

    public bool HasBlock { get; private set; }

    public string Name => Words[0];

    /// <exception cref="FormatException">Braces or quotes do not match.</exception>
    public static List<Directive> Parse(string file, string text)
    {
        var (line, parents) = (1, new Stack<Directive>([new Directive(file, 1)]));
        Directive? current = null;
        for (
            var match = Token().Match(text.TrimStart('\uFEFF').ReplaceLineEndings("\n"));
            match.Success;
            match = match.NextMatch()
        )
        {
            switch (match.Value)
            {
                case ['#', ..]:
                    break;
                case "\n":
                    // A list of zones continues after a comma.
                    current = current?.Words[^1].EndsWith(',') == true ? current : null;
                    break;
                case "{" when parents.Count < MaxDepth && parents.Peek().Block is [.., { HasBlock: false } owner]:
                    owner.HasBlock = true;
                    parents.Push(owner);
                    current = null;
                    break;
                case "}" when parents.Count > 1:
                    parents.Pop();
                    current = null;
                    break;
                case "{" or "}" or "\"":
                    throw new Directive(file, line).Error($"unexpected {match.Value}");
                default:
                    if (current is null)
                    {
                        current = new Directive(file, line);
                        parents.Peek().Block.Add(current);
                    }

                    current.Words.Add(match.Value is ['"', .. var quoted, '"'] ? quoted : match.Value);
                    break;
            }

            line += match.ValueSpan.Count('\n');
        }

        return parents.Count == 1 ? parents.Peek().Block : throw parents.Peek().Error("the block has no closing }");
    }

    /// <summary>A word of the user's, fit for a one-line message.</summary>
    public static string Quote(string word) =>
        $"'{string.Concat(word.Take(80).Select(c => c is >= ' ' and <= '~' ? c : '?'))}'";

    public string Describe(string message) => $"{file}:{line}: {message}";

    public FormatException Error(string message) => new(Describe(message));

    [GeneratedRegex("""\n|#.*|"(?>[^"\\]+|\\.)*"|"|[^\s#]+""")]
    private static partial Regex Token();
}
