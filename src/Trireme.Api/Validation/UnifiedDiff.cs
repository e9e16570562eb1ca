using System.Text;

namespace Trireme.Api.Validation;

/// <summary>
/// The difference of two texts with the hunks that Kubernetes shows: the longest run of lines that both have is kept, and the same is done on either side of it
/// (Ratcliff and Obershelp, as in Python's difflib).
/// </summary>
internal sealed class UnifiedDiff
{
    private const int Context = 3;

    /// <summary>From so many lines on, one that is more than a hundredth of the text begins no run.</summary>
    private const int LongText = 200;

    private const int MaxChangedLines = 20_000;

    private readonly string[] _old;
    private readonly string[] _new;

    /// <summary>Where each line stands in the new text.</summary>
    private readonly Dictionary<string, int[]> _places;

    /// <summary>Of lines looked at: beyond it what is left is said to have nothing in common.</summary>
    private long _budget = 4_000_000;

    private UnifiedDiff(string[] old, string[] now)
    {
        (_old, _new) = (old, now);
        _places = Enumerable.Range(0, now.Length).GroupBy(j => now[j]).Where(same => now.Length < LongText || same.Count() <= (now.Length / 100) + 1)
            .ToDictionary(same => same.Key, same => same.ToArray());
    }

    public static string Of(string[] old, string[] now)
    {
        var lines = new UnifiedDiff(old, now).Lines();
        var changes = Enumerable.Range(0, lines.Count).Where(i => lines[i].Sign != ' ').Take(MaxChangedLines).ToList();
        var text = new StringBuilder();
        for (int first = 0, last = 0; last < changes.Count; last++)
        {
            if (last + 1 == changes.Count || changes[last + 1] - changes[last] > (2 * Context) + 1)
            {
                var hunk = lines[Math.Max(changes[first] - Context, 0)..Math.Min(changes[last] + Context + 1, lines.Count)];
                var head = $"@@ -{hunk[0].Old + 1},{hunk.Count(line => line.Sign != '+')} +{hunk[0].New + 1},{hunk.Count(line => line.Sign != '-')} @@\n";
                text.Append(head);
                hunk.ForEach(line => text.Append(line.Sign).Append(line.Sign == '+' ? now[line.New] : old[line.Old]).Append('\n'));
                first = last + 1;
            }
        }

        return text.ToString();
    }

    /// <summary>Both texts in one, each line with the number of lines of either that stand before it.</summary>
    private List<(char Sign, int Old, int New)> Lines()
    {
        var runs = new List<(int Old, int New, int Length)> { (_old.Length, _new.Length, 0) };
        var open = new Stack<(int OldFrom, int OldTo, int NewFrom, int NewTo)>([(0, _old.Length, 0, _new.Length)]);
        while (open.TryPop(out var part))
        {
            if (Longest(part.OldFrom, part.OldTo, part.NewFrom, part.NewTo) is { Length: > 0 } run)
            {
                runs.Add(run);
                open.Push((run.Old + run.Length, part.OldTo, run.New + run.Length, part.NewTo));
                open.Push((part.OldFrom, run.Old, part.NewFrom, run.New));
            }
        }

        var (lines, i, j) = (new List<(char, int, int)>(), 0, 0);
        foreach (var run in runs.Order())
        {
            while (i < run.Old + run.Length || j < run.New)
            {
                lines.Add(i < run.Old ? ('-', i++, j) : j < run.New ? ('+', i, j++) : (' ', i++, j++));
            }
        }

        return lines;
    }

    private (int Old, int New, int Length) Longest(int oldFrom, int oldTo, int newFrom, int newTo)
    {
        var (a, b, length) = (oldFrom, newFrom, 0);
        Dictionary<int, int> before = [], here = [];
        for (var i = oldFrom; i < oldTo && _budget > 0; i++)
        {
            var places = _places.GetValueOrDefault(_old[i], []);
            _budget -= 1 + places.Length;
            foreach (var j in places)
            {
                if (j >= newFrom && j < newTo && (here[j] = before.GetValueOrDefault(j - 1) + 1) > length)
                {
                    (a, b, length) = (i + 1 - here[j], j + 1 - here[j], here[j]);
                }
            }

            (before, here) = (here, before);
            here.Clear();
        }

        // The frequent lines on either side belong to it.
        while (a > oldFrom && b > newFrom && _old[a - 1] == _new[b - 1])
        {
            (a, b, length) = (a - 1, b - 1, length + 1);
        }

        while (a + length < oldTo && b + length < newTo && _old[a + length] == _new[b + length])
        {
            length++;
        }

        return (a, b, length);
    }
}
