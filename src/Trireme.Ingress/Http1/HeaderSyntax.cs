using System.Buffers;
using System.Collections.Frozen;

namespace Trireme.Ingress.Http1;

/// <summary>Rules for the headers of both requests and responses.</summary>
internal static class HeaderSyntax
{
    private static readonly SearchValues<char> s_tokenCharacters = SearchValues.Create(
        "!#$%&'*+-.^_`|~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
    );

    /// <summary>The headers that YARP drops in both directions.</summary>
    public static FrozenSet<string> HopByHop { get; } =
        FrozenSet.Create(
            StringComparer.OrdinalIgnoreCase,
            "ALPN",
            "Alt-Svc",
            "Close",
            "Connection",
            "HTTP2-Settings",
            "Keep-Alive",
            "Proxy-Authenticate",
            "Proxy-Authentication-Info",
            "Proxy-Authorization",
            "Proxy-Connection",
            "Proxy-Features",
            "Proxy-Instruction",
            "Security-Scheme",
            "TE",
            "Transfer-Encoding",
            "Upgrade",
            "Upgrade-Insecure-Requests"
        );

    /// <summary>The fields that .NET's client ignores in trailers (RFC 7230, 4.1.2).</summary>
    public static FrozenSet<string> NotTrailers { get; } =
        (
            "Age Authorization Cache-Control Content-Disposition Content-Encoding Content-Length Content-Location "
            + "Content-Range Content-Type Date Expect Expires Host If-Match If-Modified-Since If-None-Match If-Range "
            + "If-Unmodified-Since Location Max-Forwards Pragma Range Retry-After Set-Cookie Set-Cookie2 Trailer Vary "
            + "Warning WWW-Authenticate"
        )
            .Split(' ')
            .ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    public static bool IsName(string text) => text.Length > 0 && !text.AsSpan().ContainsAnyExcept(s_tokenCharacters);

    /// <summary>Whether a comma-separated list has a token.</summary>
    public static bool Lists(ReadOnlySpan<char> list, string token)
    {
        foreach (var item in list.Split(','))
        {
            if (list[item].Trim(" \t").Equals(token, StringComparison.OrdinalIgnoreCase))
            {
                return true;
            }
        }

        return false;
    }
}
