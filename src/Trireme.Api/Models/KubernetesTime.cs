using System.Globalization;

namespace Trireme.Api.Models;

/// <summary>The two time formats of the API: <c>Time</c> in whole seconds and <c>MicroTime</c> in microseconds, both RFC 3339 in UTC.</summary>
public static class KubernetesTime
{
    /// <summary>Formats as <c>metav1.Time</c>: <c>2026-01-02T03:04:05Z</c>.</summary>
    public static string Format(DateTimeOffset time) =>
        time.UtcDateTime.ToString("s", CultureInfo.InvariantCulture) + "Z";

    /// <summary>Formats as <c>metav1.MicroTime</c>: <c>2026-01-02T03:04:05.123456Z</c>.</summary>
    public static string FormatMicro(DateTimeOffset time) =>
        string.Concat(time.UtcDateTime.ToString("O", CultureInfo.InvariantCulture).AsSpan(0, 26), "Z");

    /// <summary>Reads RFC 3339.</summary>
    public static bool TryParse(string text, out DateTimeOffset time)
    {
        time = default;
        return text.Length >= 20 && text[4] == '-' && text[7] == '-' && text[10] is 'T' or 't' && text[13] == ':' && text[16] == ':'
            && (text[^1] is 'Z' or 'z' || text[^3] == ':')
            && TryParseLenient(text, out time);
    }

    /// <summary>Reads any time that .NET understands. The API's two formats take its much faster round-trip parser.</summary>
    internal static bool TryParseLenient(string? text, out DateTimeOffset time)
    {
        if (text is { Length: 20 or 27 } and [.., 'Z'])
        {
            const string Padding = "0000-00-00T00:00:00.0000000Z";
            Span<char> padded = stackalloc char[Padding.Length];
            Padding.CopyTo(padded);
            text.AsSpan(..^1).CopyTo(padded);
            if (DateTimeOffset.TryParseExact(padded, "O", CultureInfo.InvariantCulture, DateTimeStyles.None, out time))
            {
                return true;
            }
        }

        return DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out time);
    }
}
