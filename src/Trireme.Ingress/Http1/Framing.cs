using System.Globalization;

namespace Trireme.Ingress.Http1;

/// <summary>Where a response ends, and whether another may follow it (RFC 9112, 6.3 and 9.3).</summary>
internal readonly record struct Framing
{
    /// <summary>False for an invalid or repeated Content-Length, and for an upgrade that nobody asked for.</summary>
    public bool IsValid { get; private init; }

    public bool IsChunked { get; private init; }

    /// <summary>Without a length or chunks, the body ends with the connection.</summary>
    public long? Length { get; private init; }

    /// <summary>Whether the client must not get the Content-Length header.</summary>
    public bool HidesLength { get; private init; }

    public bool AllowsReuse { get; private init; }

    public static Framing Of(ResponseHead head, bool isHeadRequest)
    {
        long? length = null;
        var isValid = head.Status != 101;
        var (isEncoded, isChunked, isOnlyChunked) = (false, false, false);
        var (closes, staysOpen) = (false, !head.IsHttp10);
        foreach (var header in head.Fields)
        {
            if (header.Is("Content-Length"))
            {
                isValid &=
                    long.TryParse(header.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var bytes)
                    && length is null;
                length = bytes;
            }
            else if (header.Is("Transfer-Encoding"))
            {
                isOnlyChunked = !isEncoded && header.Value.Equals("chunked", StringComparison.OrdinalIgnoreCase);
                isChunked |= HeaderSyntax.Lists(header.Value, "chunked");
                isEncoded = true;
            }
            else if (header.Is("Connection"))
            {
                closes |= HeaderSyntax.Lists(header.Value, "close");
                staysOpen = staysOpen || HeaderSyntax.Lists(header.Value, "keep-alive");
            }
        }

        var hasBody = !isHeadRequest && head.Status is not (204 or 304);
        var hasClearEnd = isEncoded
            ? isOnlyChunked && length is null && !head.IsHttp10
            : length is not null || !hasBody;
        var announcesForbiddenBody = head.Status == 204 && (isEncoded || length > 0);
        return new Framing
        {
            IsValid = isValid,
            IsChunked = hasBody && isChunked,
            Length = hasBody ? length : 0,
            HidesLength = isEncoded || (head.Status is 204 or 205 && length == 0),
            AllowsReuse = isValid && hasClearEnd && !announcesForbiddenBody && staysOpen && !closes,
        };
    }
}
