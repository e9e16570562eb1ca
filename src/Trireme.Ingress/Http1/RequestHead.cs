using System.Buffers;
using System.Text;
using Microsoft.AspNetCore.Http;

namespace Trireme.Ingress.Http1;

/// <summary>Formats the request line and headers of a request without a body.</summary>
internal static class RequestHead
{
    private const int MaxBytes = 8 << 10;

    /// <summary>Returns null if the request is large, or has a header that YARP would not simply copy or drop.</summary>
    public static byte[]? TryFormat(string method, string target, IHeaderDictionary headers)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(MaxBytes);
        var free = buffer.AsSpan();
        var isPlain =
            headers.Host is [{ Length: > 0 }]
            && TryAppend(ref free, method, " "u8)
            && TryAppend(ref free, target, " HTTP/1.1\r\n"u8)
            && TryAppend(ref free, headers);
        var head = isPlain ? buffer[..^free.Length] : null;
        ArrayPool<byte>.Shared.Return(buffer);
        return head;
    }

    private static bool TryAppend(ref Span<byte> free, IHeaderDictionary headers)
    {
        foreach (var (name, values) in headers)
        {
            if (values is not [{ } value] || !HeaderSyntax.IsName(name) || IsAboutBody(name))
            {
                return false;
            }

            var isDropped = HeaderSyntax.HopByHop.Contains(name);
            if (!isDropped && !(TryAppend(ref free, name, ": "u8) && TryAppend(ref free, value, "\r\n"u8)))
            {
                return false;
            }
        }

        return TryAppend(ref free, "", "\r\n"u8);
    }

    private static bool TryAppend(ref Span<byte> free, ReadOnlySpan<char> text, ReadOnlySpan<byte> end)
    {
        if (text.Length + end.Length > free.Length || text.ContainsAnyExceptInRange(' ', '~'))
        {
            return false;
        }

        Ascii.FromUtf16(text, free, out var length);
        end.CopyTo(free[length..]);
        free = free[(length + end.Length)..];
        return true;
    }

    // .NET sends a request that has a content header with an empty body. TE asks for trailers.
    private static bool IsAboutBody(string name) =>
        name.StartsWith("Content-", StringComparison.OrdinalIgnoreCase)
        || name.Equals("Allow", StringComparison.OrdinalIgnoreCase)
        || name.Equals("Expires", StringComparison.OrdinalIgnoreCase)
        || name.Equals("Last-Modified", StringComparison.OrdinalIgnoreCase)
        || name.Equals("TE", StringComparison.OrdinalIgnoreCase);
}
