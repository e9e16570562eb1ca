using System.Text;
using System.Text.RegularExpressions;

namespace Trireme.EndToEnd.Tutorials;

/// <summary>The Markdown of a tutorial, followed as a reader does, in one shell.</summary>
/// <remarks>
/// A block <c>sh</c> is typed, and a block <c>text</c> is what has been printed since the one before it. Any other is saved under the name that the comment <c>file: NAME</c> before it gives.
/// A comment <c>by hand: COMMAND</c> stands for what the reader does away from the keyboard.
/// </remarks>
internal sealed partial record Tutorial(string Text)
{
    private const string Seen = "--- as the page shows ---";

    public static Tutorial Read(string page) => new(File.ReadAllText(Path.Combine(Repository.Root, "docs", "tutorials", page)));

    /// <summary>The Markdown of lines to type.</summary>
    public static string Block(params string[] commands) => $"\n```sh\n{string.Join('\n', commands)}\n```\n";

    /// <summary>With more Markdown at its end.</summary>
    public Tutorial Then(string text) => new(Text + text);

    /// <summary>With something else in the place of a text, which the page must have.</summary>
    public Tutorial With(string text, string other)
    {
        Assert.Contains(text, Text, StringComparison.Ordinal);
        return new(Text.Replace(text, other, StringComparison.Ordinal));
    }

    /// <summary>Every command must succeed, and print what the page shows.</summary>
    /// <param name="before">Lines for the shell, before those of the page.</param>
    /// <returns>All that was printed, with the time and the first line of each block.</returns>
    public async Task<string> FollowAsync(string before)
    {
        var script = new StringBuilder($"exec 2>&1\n{before}\ntrap 'echo \"failed: $BASH_COMMAND\"' ERR\n");
        var shown = new List<string>();
        foreach (Match step in Step().Matches(Text))
        {
            var (kind, body, file) = (step.Groups["kind"].Value, step.Groups["body"].Value, step.Groups["file"].Value);
            script.Append((kind, file) switch
            {
                _ when step.Groups["hand"].Success => step.Groups["hand"].Value + "\n",
                (_, not "") => $"cat > {file} << 'END-OF-FILE'\n{body}END-OF-FILE\n",
                ("sh", _) => $"echo \"[$SECONDS s]\" '{body.Split('\n', '\'')[0]}'\n{body}",
                ("text", _) => $"echo '{Seen}'\n",
                _ => throw new InvalidDataException($"Nothing says what to do with this block:\n{step.Value}"),
            });
            if ((kind, file) is ("text", ""))
            {
                shown.Add(body);
            }
        }

        script.Append("echo \"[$SECONDS s]\"\n");
        var result = await Shell.TryAsync("/bin/bash", ["-euo", "pipefail", "-c", script.ToString()], timeout: TimeSpan.FromMinutes(20));
        var output = result.Succeeded("the tutorial");
        Assert.NotEmpty(shown);
        foreach (var (expected, printed) in shown.Zip(output.Split(Seen)))
        {
            var at = 0;
            var words = Blanks().Replace(printed, " ");
            foreach (var piece in expected.Split(['\n', '…'], StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
            {
                at = words.IndexOf(Blanks().Replace(piece, " "), at, StringComparison.Ordinal);
                Assert.True(at >= 0, $"The page shows \"{piece}\", which is not at its place in:\n{printed}");
            }
        }

        return output;
    }

    [GeneratedRegex(@"<!-- by hand: (?<hand>.*?) -->|(?:<!-- file: (?<file>\S+) -->\s*)?^ *```(?<kind>\w*)\n(?<body>.*?)^ *```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Step();

    [GeneratedRegex(@"\s+")]
    private static partial Regex Blanks();
}
