using System.Buffers;
using System.Globalization;
using System.Text;

namespace Trireme.Ingress.Routing;

/// <summary>The path of a request in the form in which it is both matched and passed on, so that no backend is asked for another one than the rule was chosen by.</summary>
/// <param name="Text">Without dot segments and needless escapes (RFC 3986, 6.2.2).</param>
/// <param name="Loose">What a backend might make of that which decodes before it splits, takes <c>\</c> for <c>/</c>, merges slashes and drops <c>;parameters</c>.</param>
internal readonly record struct RequestPath(string Text, string Loose)
{
    private static readonly SearchValues<char> s_doubtful = SearchValues.Create("%\\;");
    private static readonly SearchValues<char> s_reserved = SearchValues.Create("/%!$&'()*+,;=:@");

    /// <summary>False for what is no path, or leaves its folder when it is read loosely.</summary>
    public static bool TryParse(string raw, out RequestPath path)
    {
        path = new(raw, raw);
        if (!raw.StartsWith('/') || !IsPrintable(raw))
        {
            return false;
        }

        if (!raw.AsSpan().ContainsAny(s_doubtful) && !raw.Contains("//", StringComparison.Ordinal) && !raw.Contains("/.", StringComparison.Ordinal))
        {
            return true;
        }

        if (Decode(raw, IsUnreserved) is not { } decoded)
        {
            return false;
        }

        var text = WithoutDots(decoded);
        var segments = Decode(text, c => c is > ' ' and < '\x7f' and not '%')!.Split('/', '\\').Select(s => s.Split(';')[0]).ToList();
        path = new(text, "/" + string.Join('/', segments.Where((s, i) => s.Length > 0 || i == segments.Count - 1)));
        return !segments.Exists(s => s is "." or "..");
    }

    /// <summary>The same for a path in a rule, where people write spaces and letters of all alphabets as they are.</summary>
    public static bool TryParseWritten(string written, out RequestPath path) => TryParse(
        string.Concat(Encoding.UTF8.GetBytes(written).Select(b => IsUnreserved((char)b) || s_reserved.Contains((char)b) ? $"{(char)b}" : $"%{b:X2}")), out path);

    /// <summary>Whether it can stand in the first line of a request. HTTP/2 carries anything.</summary>
    public static bool IsPrintable(ReadOnlySpan<char> text) => !text.ContainsAnyExceptInRange('!', '~') && !text.Contains('#');

    /// <summary>A parsed path as nginx matches it: one character for each byte, without escapes or repeated slashes.</summary>
    public static string Decoded(string path)
    {
        path = path.Contains('%', StringComparison.Ordinal) ? Decode(path, _ => true)! : path;
        while (path.Contains("//", StringComparison.Ordinal))
        {
            path = path.Replace("//", "/", StringComparison.Ordinal);
        }

        return path;
    }

    private static bool IsUnreserved(char c) => char.IsAsciiLetterOrDigit(c) || c is '-' or '.' or '_' or '~';

    private static string? Decode(string text, Func<char, bool> wanted)
    {
        var result = new StringBuilder(text.Length);
        for (var i = 0; i < text.Length; i++)
        {
            if (text[i] != '%')
            {
                result.Append(text[i]);
                continue;
            }

            if (i + 2 >= text.Length || !byte.TryParse(text.AsSpan(i + 1, 2), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var code))
            {
                return null;
            }

            _ = wanted((char)code) ? result.Append((char)code) : result.Append(CultureInfo.InvariantCulture, $"%{code:X2}");
            i += 2;
        }

        return result.ToString();
    }

    private static string WithoutDots(string text)
    {
        var segments = text.Split('/');
        var kept = new List<string>();
        foreach (var segment in segments.Skip(1))
        {
            if (segment == ".." && kept.Count > 0)
            {
                kept.RemoveAt(kept.Count - 1);
            }
            else if (segment is not ("." or ".."))
            {
                kept.Add(segment);
            }
        }

        return "/" + string.Join('/', segments[^1] is "." or ".." ? kept.Append("") : kept);
    }
}
