using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Primitives;

namespace Trireme.Cluster.Redaction;

/// <summary>Undoes the encodings in which a value may reach a log. Bytes are returned as Latin-1 text.</summary>
internal static partial class TextDecoding
{
    public const int SpellingCount = 5;

    /// <summary>The line itself, and the line without backslash or URL escapes.</summary>
    public static IEnumerable<string> Spellings(string line)
    {
        if (!line.AsSpan().ContainsAny('\\', '%', '+'))
        {
            return [line];
        }

        var unescaped = Unescape(line);
        var form = Uri.UnescapeDataString(line.Replace('+', ' '));
        return new[] { line, unescaped, Unescape(unescaped), Uri.UnescapeDataString(line), form }.Distinct();
    }

    /// <summary>What a run means as base64 or hexadecimal, wherever in it the encoding starts.</summary>
    public static IEnumerable<string> Decodings(string run)
    {
        for (var skip = 0; skip < 4; skip++)
        {
            yield return FromBase64(run[skip..]);
        }

        foreach (var digits in HexRun().Matches(run).SelectMany(hex => new[] { hex.Value, hex.Value[1..] }))
        {
            yield return Encoding.Latin1.GetString(Convert.FromHexString(digits.AsSpan(0, digits.Length & ~1)));
        }
    }

    /// <summary>Accepts both alphabets and a cut-off end. Empty if the text is not base64.</summary>
    public static string FromBase64(string text)
    {
        var digits = text.TrimEnd('=').Replace('-', '+').Replace('_', '/');
        var padded = digits.PadRight((digits.Length + 3) & ~3, 'A');
        var bytes = new byte[padded.Length];
        return Base64Text.TryDecode(padded, bytes, out var count)
            ? Encoding.Latin1.GetString(bytes, 0, Math.Min(count, digits.Length * 3 / 4))
            : "";
    }

    [GeneratedRegex("[A-Za-z0-9+/_-]{8,}")]
    public static partial Regex EncodedRun();

    private static string Unescape(string text) =>
        Escape()
            .Replace(text, match => match.Value[1..] switch
                {
                    "t" => "\t",
                    { Length: 1 } character => character,
                    var code =>
                        $"{(char)int.Parse(code.AsSpan(1), NumberStyles.HexNumber, CultureInfo.InvariantCulture)}",
                });

    [GeneratedRegex("""\\(?:u[0-9A-Fa-f]{4}|x[0-9A-Fa-f]{2}|["'\\/t])""")]
    private static partial Regex Escape();

    [GeneratedRegex("[0-9A-Fa-f]{12,}")]
    private static partial Regex HexRun();
}
