using System.Buffers;
using System.Text;

namespace Trireme.Fuzz.Engine;

/// <summary>Makes new inputs of those in the corpus: by bytes, by words, and by values of JSON.</summary>
internal sealed class Mutator(Target target, byte[][] words, Random random, Func<Sample> pick)
{
    /// <summary>Of an input, in bytes.</summary>
    public const int MaxLength = 256 << 10;

    // One input in so many is blown up. Short ones show neither quadratic work nor deep recursion, and long ones are slow.
    private const int BlownUpOneIn = 8000;

    private static readonly SearchValues<byte> s_letters = SearchValues.Create("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"u8);
    private static readonly byte[] s_edges = [0, 1, 2, 0x3F, 0x40, 0x7F, 0x80, 0xC0, 0xFF];
    private static readonly byte[][] s_values = [.. "null true false 0 1 -1 2 1.5 1e400 2147483648 9223372036854775807 -9223372036854775808 \"\" {} [] [null] [{}] [[]]".Split(' ').Select(Encoding.UTF8.GetBytes)];

    private readonly byte[][] _numbers = Array.FindAll(words, word => char.IsAsciiDigit((char)word[word[0] == '-' && word.Length > 1 ? 1 : 0]));
    private readonly byte[][] _names = Array.FindAll(words, word => char.IsAsciiLetter((char)word[0]) && !word.AsSpan().ContainsAnyExcept(s_letters));

    /// <param name="ranProduct">Whether instrumented code has run for it.</param>
    public byte[] Next(out bool ranProduct)
    {
        var sample = pick();
        var input = sample.Bytes;
        ranProduct = target.Grow is not null && random.Next(3) == 0;
        if (ranProduct)
        {
            input = target.Grow!(input, random, () => Encoding.UTF8.GetString(Any(words))) ?? input;
        }
        else if (random.Next(BlownUpOneIn) == 0)
        {
            input = target.Syntax == Syntax.Json && sample.Places.Count > 0 ? BlowUpValue(input, sample.Places) : BlowUp(input);
        }
        else
        {
            var syntax = random.Next(target.Syntax == Syntax.Json ? 16 : 4) == 0 ? Syntax.Bytes : target.Syntax;
            for (var changes = 1 + random.Next(1 + random.Next(4)); changes > 0; changes--)
            {
                input = syntax switch
                {
                    Syntax.Json when (input == sample.Bytes ? sample.Places : Sample.PlacesOf(input)) is [_, ..] places => ChangeValue(input, Any(places)),
                    Syntax.Text => ChangeWord(input),
                    _ => ChangeBytes(input),
                };
            }
        }

        return input.Length > MaxLength ? input[..MaxLength] : input;
    }

    private static byte[] Splice(byte[] input, int start, int end, ReadOnlySpan<byte> with) => [.. input.AsSpan(0, start), .. with, .. input.AsSpan(end)];

    private static byte[] Quoted(ReadOnlySpan<byte> text)
    {
        List<byte> quoted = [(byte)'"'];
        foreach (var b in text)
        {
            quoted.AddRange(b is < 0x20 or (byte)'"' or (byte)'\\' ? Encoding.ASCII.GetBytes($"\\u{b:x4}") : new ReadOnlySpan<byte>(in b));
        }

        return [.. quoted, (byte)'"'];
    }

    private T Any<T>(IReadOnlyList<T> items) => items[random.Next(items.Count)];

    private (int Start, int End) Stretch(byte[] input)
    {
        var start = random.Next(input.Length + 1);
        return (start, Math.Min(input.Length, start + 1 + random.Next(1 << random.Next(7))));
    }

    private byte[] Piece(byte[] input) => Stretch(input) is var (start, end) ? input[start..end] : input;

    private byte[] ChangeBytes(byte[] input)
    {
        var (start, end) = Stretch(input);
        var (next, old) = start < input.Length ? (start + 1, input[start]) : (start, (byte)0);
        return random.Next(10) switch
        {
            0 => Splice(input, start, next, [(byte)(old ^ (1 << random.Next(8)))]),
            1 => Splice(input, start, next, [(byte)(old + random.Next(-8, 9))]),
            2 => Splice(input, start, next, [Any(s_edges)]),
            3 => Splice(input, start, next, [(byte)random.Next(256)]),
            4 => Splice(input, start, start, [(byte)random.Next(32, 127)]),
            5 => Splice(input, start, end, []),
            6 => Splice(input, start, start, Piece(input)),
            7 => Splice(input, start, end, Piece(pick().Bytes)),
            8 => Splice(input, start, start, Any(words)),
            _ => Any(words) is var word ? Splice(input, start, Math.Min(input.Length, start + word.Length), word) : input,
        };
    }

    private byte[] ChangeWord(byte[] input)
    {
        var at = random.Next(input.Length + 1);
        var start = input.AsSpan(0, at).LastIndexOfAnyExcept(s_letters) + 1;
        var end = input.AsSpan(at).IndexOfAnyExcept(s_letters) is >= 0 and var length ? at + length : input.Length;
        return random.Next(10) switch
        {
            < 4 when start < end => Splice(input, start, end, Any(char.IsAsciiDigit((char)input[start]) ? _numbers : _names)),
            < 6 => Splice(input, start, end, Any(words)),
            6 => Splice(input, end, end, Any(words)),
            7 => Splice(input, start, end, pick().Bytes),
            8 => Splice(input, input.Length, input.Length, Any(words)),
            _ => ChangeBytes(input),
        };
    }

    private byte[] ChangeValue(byte[] input, JsonPlace place)
    {
        var (entry, start, end) = place;
        var donor = random.Next(3) == 0 ? new Sample(input, 0) : pick();
        var (other, given) = donor.Places.Count > 0 ? (donor.Bytes, Any(donor.Places)) : (input, place);
        var isNamed = entry < start;
        switch (random.Next(10))
        {
            case 0:
                return Splice(input, start, end, Any(s_values));
            case 1:
                return Splice(input, start, end, Quoted(Any(words)));
            case 2 or 3 when input[start] == '"':
                var text = ChangeWord(input[(start + 1)..(end - 1)]);
                return Splice(input, start, end, text.AsSpan().ContainsAny("\"\n\t\0"u8) ? Quoted(text) : [(byte)'"', .. text, (byte)'"']);
            case 4 when entry > 0:
                return Splice(input, input[entry - 1] == ',' ? entry - 1 : entry, input[entry - 1] != ',' && end < input.Length && input[end] == ',' ? end + 1 : end, []);
            case 5 when isNamed:
                return Splice(input, entry, start, [.. Quoted(Any(words)), (byte)':']);
            case 6 when isNamed:
                return Splice(input, entry, entry, [.. Quoted(Any(words)), (byte)':', .. random.Next(2) == 0 ? Any(s_values) : other.AsSpan(given.Start..given.End), (byte)',']);
            case 5 or 6 when entry > 0:
                return Splice(input, entry, entry, [.. input.AsSpan(entry..end), (byte)',']);
            case 7 when entry > 0 && (!isNamed || given.Entry < given.Start):
                return Splice(input, entry, entry, [.. other.AsSpan((isNamed ? given.Entry : given.Start)..given.End), (byte)',']);
            default:
                // What stood under the same name elsewhere is likeliest to make sense here.
                var namesakes = donor.Places.FindAll(p => other.AsSpan(p.Entry..p.Start).SequenceEqual(input.AsSpan(entry..start)));
                given = namesakes.Count > 0 ? Any(namesakes) : given;
                return Splice(input, start, end, other.AsSpan(given.Start..given.End));
        }
    }

    /// <summary>Repeats a stretch, or two that may be brackets.</summary>
    private byte[] BlowUp(byte[] input)
    {
        var (one, other) = (Stretch(input), Stretch(input));
        return one.End <= other.Start ? Nest(input, one.Start, one.End, other.Start, other.End) : Splice(input, one.Start, one.Start, Repeat(random.Next(2) == 0 ? Any(words) : input[one.Start..one.End], Times()));
    }

    /// <summary>Nests a value in itself, or gives it many siblings, which differ in their first text.</summary>
    private byte[] BlowUpValue(byte[] input, List<JsonPlace> places)
    {
        var (entry, start, end) = Any(places);
        if (random.Next(3) == 0 && places.FindAll(p => p.Start > start && p.End < end) is [_, ..] within && Any(within) is var inner)
        {
            return Nest(input, start, inner.Start, inner.End, end);
        }

        if (input[start] == '"' && random.Next(2) == 0)
        {
            return Splice(input, start + 1, end - 1, BlowUp(input[(start + 1)..(end - 1)]));
        }

        var text = entry < start ? entry : places.Find(p => p.Start >= start && p.End <= end && input[p.Start] == '"').Start;
        var count = Math.Min(Times(), MaxLength / 2 / (end - entry + 6));
        return Splice(input, entry, entry, [.. Enumerable.Range(0, count).SelectMany<int, byte>(
            i => text == 0 ? [.. input[entry..end], (byte)','] : [.. input[entry..(text + 1)], .. Encoding.ASCII.GetBytes($"a{i}"), .. input[(text + 1)..end], (byte)','])]);
    }

    private byte[] Nest(byte[] input, int open, int inner, int close, int end)
    {
        var times = Math.Min(Times(), MaxLength / 2 / Math.Max(1, inner - open + end - close));
        return [.. input[..open], .. Repeat(input[open..inner], times), .. input[inner..close], .. Repeat(input[close..end], times), .. input[end..]];
    }

    private int Times() => random.Next(4) == 0 ? MaxLength : 1 + random.Next(1 << random.Next(4, 15));

    private static byte[] Repeat(byte[] piece, int times) => [.. Enumerable.Repeat(piece, Math.Min(times, MaxLength / 2 / Math.Max(1, piece.Length))).SelectMany(bytes => bytes)];
}
