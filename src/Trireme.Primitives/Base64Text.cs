namespace Trireme.Primitives;

/// <summary>Decodes base64 whose last digit may have unused bits set, as in <c>QR==</c>.</summary>
/// <remarks>
/// Go accepts such text and .NET does not. Keys and passwords that people typed or edited can have that form.
/// </remarks>
public static class Base64Text
{
    private const string Alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    private const string PaddingAndSpace = "= \t\r\n";

#pragma warning disable RS0030 // These two replace the banned methods.
    /// <exception cref="FormatException">The text is not base64.</exception>
    public static byte[] Decode(string text) => Convert.FromBase64String(ClearUnusedBits(text));

    /// <returns>False if the text is not base64, or does not fit.</returns>
    public static bool TryDecode(string text, Span<byte> bytes, out int length) =>
        Convert.TryFromBase64String(ClearUnusedBits(text), bytes, out length);
#pragma warning restore RS0030

    /// <summary>Returns the same string if no unused bit is set. Does not validate it.</summary>
    public static string ClearUnusedBits(string text)
    {
        var last = text.AsSpan().LastIndexOfAnyExcept(PaddingAndSpace);
        var digit = last < 0 ? -1 : Alphabet.IndexOf(text[last], StringComparison.Ordinal);
        var unusedBits = text.AsSpan(last + 1).Count('=') switch
        {
            1 => 0b11,
            2 => 0b1111,
            _ => 0,
        };
        return digit < 0 || (digit & unusedBits) == 0
            ? text
            : $"{text.AsSpan(0, last)}{Alphabet[digit & ~unusedBits]}{text.AsSpan(last + 1)}";
    }
}
