using System.Text;

namespace Trireme.Ingress.Http1;

/// <summary>One header or trailer of a response.</summary>
internal sealed record HeaderField(string Name, string Value)
{
    public bool IsHopByHop { get; } = HeaderSyntax.HopByHop.Contains(Name);

    /// <param name="line">The unfolded line.</param>
    /// <param name="likely">Returned if it is equal, which saves the allocations.</param>
    /// <exception cref="HttpIOException">The line has no valid name.</exception>
    public static HeaderField Parse(ReadOnlySpan<byte> line, HeaderField? likely)
    {
        var colon = line.IndexOf((byte)':');
        var name = line[..Math.Max(colon, 0)].TrimEnd((byte)' ');
        var value = line[(colon + 1)..].Trim(" \t"u8);
        if (likely is not null && Ascii.Equals(name, likely.Name) && Ascii.Equals(value, likely.Value))
        {
            return likely;
        }

        // RFC 9110, 5.5, lets a recipient replace these characters.
        var text = Encoding.Latin1.GetString(value).Replace('\r', ' ').Replace('\0', ' ');
        var parsed = new HeaderField(Encoding.Latin1.GetString(name), text);
        return HeaderSyntax.IsName(parsed.Name)
            ? parsed
            : throw new HttpIOException(HttpRequestError.InvalidResponse, "A header name is invalid");
    }

    public bool Is(string name) => Name.Length == name.Length && Name.Equals(name, StringComparison.OrdinalIgnoreCase);
}
