using System.Text.RegularExpressions;

namespace Trireme.EndToEnd.Pages;

/// <summary>A command as a page has it in a block of code.</summary>
internal sealed partial record PageCommand(string Text)
{
    /// <summary>The words behind the program's name, for who starts it in a way of their own. The command must need no shell, but for single quotes.</summary>
    public string[] Arguments
    {
        get
        {
            Assert.DoesNotMatch("""[|&;<>$*"]""", Quoted().Replace(Text, ""));
            return [.. Word().Matches(Text).Skip(1).Select(word => word.Value.Replace("'", "", StringComparison.Ordinal))];
        }
    }

    /// <summary>Give both as literals: <c>PageCommandTests</c> reads them from the source.</summary>
    /// <param name="page">From the checkout's root.</param>
    /// <param name="start">The whole command, or so much of it that no other of the page begins so.</param>
    public static PageCommand Of(string page, string start) => new(CodeBlocks.Choose(page, File.ReadAllText(Path.Combine(Repository.Root, page)), start));

    /// <summary>With something else in the place of a text, which the command must have.</summary>
    public PageCommand With(string text, string other)
    {
        Assert.Contains(text, Text, StringComparison.Ordinal);
        return new(Text.Replace(text, other, StringComparison.Ordinal));
    }

    /// <summary>With more words at its end.</summary>
    public PageCommand And(string words) => new($"{Text} {words}");

    /// <summary>Types it into bash in a folder, where <c>trireme</c> is the checkout's.</summary>
    /// <returns>What it has printed, once it has ended with <paramref name="exitCode"/>.</returns>
    public async Task<string> TypeAsync(string folder, string kubeconfig = "", int exitCode = 0)
    {
        var result = await Shell.TryAsync(
            "env", ["-C", folder, "bash", "-o", "pipefail", "-c", Text],
            new Dictionary<string, string> { ["KUBECONFIG"] = kubeconfig, ["PATH"] = $"{Path.GetDirectoryName(Repository.Executable)}:{Environment.GetEnvironmentVariable("PATH")}" },
            timeout: TimeSpan.FromMinutes(10));
        Assert.True(result.ExitCode == exitCode, $"{Text}: {result}");
        return result.Output;
    }

    [GeneratedRegex("'[^']*'")]
    private static partial Regex Quoted();

    [GeneratedRegex("(?:'[^']*'|[^ '])+")]
    private static partial Regex Word();
}
