using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Trireme.Cel.Values;

namespace Trireme.Cel.Functions;

/// <summary>Strings, whose positions count code points, and regular expressions.</summary>
internal static class Texts
{
    private const int WorkOfPattern = 500_000;

    // By the very string: one that stands in an expression keeps its pattern for as long as that lives.
    private static readonly ConditionalWeakTable<string, Re2?> s_patterns = [];
    private static readonly Measure s_same = (size, _) => size;
    private static readonly Measure s_twice = (size, _) => size * 0.2;
    private static readonly Measure s_matching = (text, pattern) => Math.Ceiling((text + 1) * 0.1) * Math.Ceiling(pattern * 0.25);

    public static void AddTo(Library l)
    {
        l.Add("size(string): int | .size(string): int", a => Length(a[0].Text));
        l.Add(".contains(string, string): bool", a => a[0].Text.Contains(a[1].Text, StringComparison.Ordinal), (a, b) => Math.Ceiling(a * 0.1) * Math.Ceiling(b * 0.1));
        l.Add(".startsWith(string, string): bool", a => a[0].Text.StartsWith(a[1].Text, StringComparison.Ordinal), (_, part) => part * 0.1);
        l.Add(".endsWith(string, string): bool", a => a[0].Text.EndsWith(a[1].Text, StringComparison.Ordinal), (_, part) => part * 0.1);
        l.Add("matches(string, string): bool | .matches(string, string): bool", a => Regex(a[1]).IsMatch(a[0].Text), s_matching);
        l.Add(".find(string, string): string", a => Regex(a[1]).Match(a[0].Text).Value, s_matching, s_same);
        l.AddEach("string string,int", ".findAll(string, #): list(string)", a => Value.List(FindAll(Regex(a[1]), a[0].Text).Take(Limit(a, 2))), s_matching, s_same);
        l.Add(".charAt(string, int): string", a => Offset(a[0].Text, a[1].Int) is var at && at < a[0].Size ? a[0].Text[at..Offset(a[0].Text, a[1].Int + 1)] : "");
        l.AddEach("string string,int", ".indexOf(string, #): int", a => IndexOf(a[0].Text, a[1].Text, a.Length > 2 ? a[2].Int : 0, forward: true), Library.Reading);
        l.AddEach("string string,int", ".lastIndexOf(string, #): int", a => IndexOf(a[0].Text, a[1].Text, a.Length > 2 ? a[2].Int : Length(a[0].Text), forward: false), Library.Reading);
        l.Add(".lowerAscii(string): string", a => string.Concat(a[0].Text.Select(c => char.IsAscii(c) ? char.ToLowerInvariant(c) : c)), Library.Reading, s_same);
        l.Add(".upperAscii(string): string", a => string.Concat(a[0].Text.Select(c => char.IsAscii(c) ? char.ToUpperInvariant(c) : c)), Library.Reading, s_same);
        l.Add(".trim(string): string", a => a[0].Text.Trim(), Library.Reading, s_same);
        l.AddEach("int int,int", ".substring(string, #): string", a => Substring(a[0].Text, a[1].Int, a.Length > 2 ? a[2].Int : Length(a[0].Text)), Library.Reading, s_same);
        l.AddEach("string string,int", ".replace(string, string, #): string", a => Replace(a[0].Text, a[1].Text, a[2].Text, Limit(a, 3)), s_twice, s_same);
        l.Add(".split(string, string): list(string)", a => Value.List(Split(a[0].Text, a[1].Text, int.MaxValue)), s_twice, s_same);
        l.Add(".split(string, string, int): list(string)", a => Value.List(Split(a[0].Text, a[1].Text, Limit(a, 2))), s_twice);
        l.Add(".join(list(string)): string | .join(list(string), string): string", a => Join(a.Length > 1 ? a[1].Text : "", a[0].Items.Select(i => i.Text)));
        l.Add("strings.quote(string): string", a => TextFormat.Quote(a[0].Text), Library.Reading, s_same);
        l.Add(".format(string, list(dyn)): string", a => new TextFormat(l.IsOfSpecification).Fill(a[0].Text, a[1]), Library.Reading);
    }

    public static Re2? Pattern(string text) => s_patterns.GetValue(text, static pattern =>
    {
        Work.Spend(WorkOfPattern + (pattern.Length * 1000L));
        return Re2.Parse(pattern);
    });

    public static string Join(string separator, IEnumerable<string> parts) => string.Join(separator, parts.Select(part =>
    {
        Work.Spend(8L * (1 + part.Length + separator.Length));
        return part;
    }));

    private static Regex Regex(Value pattern) => Pattern(pattern.Text)?.Regex ?? throw new CelException($"error parsing regexp: `{pattern.Text}`");

    // Each search may read all that is left. An empty match right behind another is none in Go.
    private static IEnumerable<string> FindAll(Regex regex, string text)
    {
        for (var (match, end) = (regex.Match(text), -1); match.Success; (end, match) = (match.Index + match.Length, match.NextMatch()))
        {
            Work.Spend((text.Length - match.Index) / 8);
            if (match.Length > 0 || match.Index != end)
            {
                yield return match.Value;
            }
        }
    }

    private static int Limit(ReadOnlySpan<Value> arguments, int index) => arguments.Length > index && arguments[index].Int is >= 0 and < int.MaxValue and var limit ? (int)limit : int.MaxValue - 1;

    private static int Length(ReadOnlySpan<char> text)
    {
        var length = text.Length;
        for (int at; (at = text.IndexOfAnyInRange('\uDC00', '\uDFFF')) >= 0; text = text[(at + 1)..])
        {
            length--;
        }

        return length;
    }

    private static int Offset(string text, long position) => Length(text) is var length && (position < 0 || position > length) ? throw new CelException($"index out of range: {position}")
        : length == text.Length ? (int)position
        : text.EnumerateRunes().Take((int)position).Sum(r => r.Utf16SequenceLength);

    private static int IndexOf(string text, string part, long from, bool forward)
    {
        Work.Spend((long)text.Length * part.Length / 64);
        var start = Offset(text, from);
        var found = forward ? text.IndexOf(part, start, StringComparison.Ordinal) : text.AsSpan(0, Math.Min(start + part.Length, text.Length)).LastIndexOf(part);
        return found < 0 ? -1 : Length(text.AsSpan(0, found));
    }

    private static string Substring(string text, long start, long end) =>
        Offset(text, start) is var from && start <= end ? text[from..Offset(text, end)] : throw new CelException($"invalid substring range. start: {start}, end: {end}");

    private static IEnumerable<string> Split(string text, string separator, int most)
    {
        Work.Spend((long)text.Length * (separator.Length + 512) / 64);
        return separator.Length > 0 || most == 0 ? text.Split(separator, most)
            : most >= Length(text) ? text.EnumerateRunes().Select(r => r.ToString())
            : text.EnumerateRunes().Take(most - 1).Select(r => r.ToString()).Append(text[Offset(text, most - 1)..]);
    }

    // Nothing stands before each character, and at the end.
    private static string Replace(string text, string old, string replacement, int most) => most == 0 ? text
        : Join(replacement, old.Length > 0 ? Split(text, old, most + 1) : Split(text, "", most).Prepend("").Concat(most > Length(text) ? [""] : []));
}
