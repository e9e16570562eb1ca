using System.CommandLine;
using Trireme.Packaging;

namespace Trireme.Help;

/// <summary>Finds what a mistyped command or flag was meant to be.</summary>
/// <remarks>The parser's own suggestions come only as printed text, and do not search subcommands.</remarks>
internal static class Suggestions
{
    private const int MaxSuggestions = 3;

    // Words of kubectl, k3s, kubeadm and talosctl that no edit distance would find.
    private static readonly Dictionary<string, string> s_synonyms = new()
    {
        ["agent"] = "join",
        ["bootstrap"] = "init",
        ["certificate"] = "certs",
        ["etcd-snapshot"] = "snapshot",
        ["health"] = "status",
        ["members"] = "status",
        ["rm"] = "delete",
        ["undo"] = "undelete",
        ["uninstall"] = "reset",
    };

    /// <summary>Returns the full names of the closest commands, up to two levels below the parent.</summary>
    public static string[] ForCommand(Command parent, string typed)
    {
        var children = parent.Children().Select(child => (child.Name, child.FullName()));
        var grandchildren =
            from child in parent.Children()
            from grandchild in child.Children()
            where child.Name != "phase" && parent.Children().All(other => other.Name != grandchild.Name)
            select (grandchild.Name, grandchild.FullName());
        var hyphenated =
            from child in parent.Children()
            from grandchild in child.Children()
            where typed.StartsWith($"{child.Name}-", StringComparison.Ordinal)
            select ($"{child.Name}-{grandchild.Name}", grandchild.FullName());
        var synonym = parent.Children().FirstOrDefault(child => child.Name == s_synonyms.GetValueOrDefault(typed));
        return synonym is null ? Closest(typed, [.. children, .. grandchildren, .. hyphenated]) : [synonym.FullName()];
    }

    /// <summary>Returns the closest flags of the command.</summary>
    public static string[] ForFlag(Command command, string typed) =>
        Closest(typed.TrimStart('-'), [.. command.Flags().Select(flag => (flag.Name.TrimStart('-'), flag.Name))]);

    private static string[] Closest(string typed, (string Word, string Suggestion)[] candidates)
    {
        var word = typed.ToLowerInvariant();
        var maxEdits = Math.Min(word.Length / 3, 2);
        var misspelled = candidates
            .Where(candidate => Math.Abs(candidate.Word.Length - word.Length) <= maxEdits)
            .GroupBy(candidate => EditDistance(word, candidate.Word))
            .Where(group => group.Key <= maxEdits)
            .MinBy(group => group.Key);
        var matches = misspelled ?? candidates.Where(c => IsPartOf(word, c.Word) || IsPartOf(c.Word, word));
        return [.. matches.Select(match => match.Suggestion).Distinct().Take(MaxSuggestions)];
    }

    private static bool IsPartOf(string part, string whole) =>
        part.Length >= 3 && $"-{whole}".Contains($"-{part}", StringComparison.Ordinal);

    // Swapping two adjacent letters counts as one edit.
    private static int EditDistance(string left, string right)
    {
        var edits = new int[left.Length + 1, right.Length + 1];
        for (var i = 0; i <= left.Length; i++)
        {
            for (var j = 0; j <= right.Length; j++)
            {
                if (i == 0 || j == 0)
                {
                    edits[i, j] = i + j;
                    continue;
                }

                var substitution = edits[i - 1, j - 1] + (left[i - 1] == right[j - 1] ? 0 : 1);
                var best = Math.Min(substitution, Math.Min(edits[i - 1, j], edits[i, j - 1]) + 1);
                var isSwap = Math.Min(i, j) > 1 && left[i - 1] == right[j - 2] && left[i - 2] == right[j - 1];
                edits[i, j] = isSwap ? Math.Min(best, edits[i - 2, j - 2] + 1) : best;
            }
        }

        return edits[left.Length, right.Length];
    }
}
