using System.Reflection;
using System.Text.RegularExpressions;

namespace Trireme.Tests;

/// <summary>Tenants and nodes write much of the text that patterns read, and a megabyte of it is legal.</summary>
public class PatternTests
{
    // Linear work on this takes milliseconds, and quadratic work five billion steps.
    private const int Length = 100_000;

    private static readonly string[] s_units =
    [
        "a",
        "A",
        "0",
        "-",
        " ",
        ".",
        "/",
        "\n",
        "a-",
        "a.",
        "a ",
        "0.",
        "a/",
        "a:",
    ];

    [Fact]
    public void No_pattern_backtracks_without_a_limit()
    {
        var patterns = (
            from file in Directory.GetFiles(AppContext.BaseDirectory, "*rireme*.dll")
            where !Path.GetFileName(file).Contains("Test", StringComparison.Ordinal)
            from type in Assembly.LoadFrom(file).GetTypes()
            from member in type.GetMembers(BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic)
            let pattern = member.GetCustomAttribute<GeneratedRegexAttribute>()
            where pattern is not null
            select (Name: $"{type.Name}.{member.Name}", Pattern: pattern)
        ).ToList();

        Assert.InRange(patterns.Count, 100, int.MaxValue);
        Assert.True(Backtracks(new("--[a-z-]*(password|token) ")));
        Assert.True(Backtracks(new(@"^[0-9]+e*[0-9]*\z")));
        var slow = patterns.Where(found => Backtracks(found.Pattern)).Select(found => found.Name).ToList();
        Assert.True(slow.Count == 0, string.Join('\n', slow));
    }

    private static bool Backtracks(GeneratedRegexAttribute declared)
    {
        if (declared.Options.HasFlag(RegexOptions.NonBacktracking) || declared.MatchTimeoutMilliseconds > 0)
        {
            return false;
        }

        // A short trial picks the suspects. The last attempt tells a stalled machine from a slow pattern.
        var hasty = new Regex(declared.Pattern, declared.Options, TimeSpan.FromMilliseconds(5));
        var patient = new Regex(declared.Pattern, declared.Options, TimeSpan.FromSeconds(1));
        return InputsFor(declared.Pattern)
            .Where(input => TimesOut(hasty, input(Length / 10)))
            .Any(input => TimesOut(patient, input(Length)) && TimesOut(patient, input(Length)));
    }

    // Repeats what the pattern may accept, alone and after each of its words, and ends in what it does not.
    private static IEnumerable<Func<int, string>> InputsFor(string pattern)
    {
        var words = Regex
            .Matches(Regex.Replace(pattern, @"\\[A-Za-z]|\[[^\]]*\]|\(\?<\w+>|\{[\d,]+\}", "|"), @"(\\.|[^|()?*+^$.])+")
            .Select(word => word.Value.Replace("\\", "", StringComparison.Ordinal))
            .Where(word => word.Length > 0)
            .Distinct()
            .Take(6)
            .ToList();
        return from start in words.Prepend("")
            from unit in start.Length == 0 ? s_units.Concat(words) : ["a", "0", " "]
            select new Func<int, string>(length =>
                $"{start}{string.Concat(Enumerable.Repeat(unit, length / unit.Length))}\0"
            );
    }

    private static bool TimesOut(Regex regex, string text) =>
        Record.Exception(() => regex.Count(text)) is RegexMatchTimeoutException;
}
