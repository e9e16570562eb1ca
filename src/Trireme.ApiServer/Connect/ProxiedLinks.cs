using System.Text;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Http;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Connect;

/// <summary>
/// Leads the absolute links of a web page back through the proxy that it came by: without that, a page at <c>.../services/ui/proxy/</c> that wants <c>/app.js</c> would
/// ask the API server for it.
/// </summary>
/// <param name="prefix">Path of the proxy subresource, without a slash at its end.</param>
internal sealed partial class ProxiedLinks(string prefix)
{
    /// <summary>A tag that is longer passes as it is, so that nothing ever waits for an end that does not come.</summary>
    private const int MaxTag = 8 * 1024;

    private readonly MemoryStream _tag = new();
    private byte _quote;

    /// <summary>The links of pages behind this request.</summary>
    public static ProxiedLinks Of(RequestInfo info)
    {
        var path = info.Path.TrimEnd('/');
        return new ProxiedLinks(new PathString(info.SubresourcePath.Length == 0 ? path : path[..^info.SubresourcePath.Length].TrimEnd('/')).ToUriComponent());
    }

    /// <summary>Where a link leads through the proxy; others than absolute paths stay as they are.</summary>
    /// <param name="link">A path, or a URL as in the header <c>Location</c>.</param>
    /// <param name="origin">Scheme, address and port that the target knows as its own.</param>
    public string Lead(string link, string origin)
    {
        if (link.StartsWith(origin, StringComparison.OrdinalIgnoreCase) && (link.Length == origin.Length || link[origin.Length] == '/'))
        {
            link = link.Length == origin.Length ? "/" : link[origin.Length..];
        }

        return IsAbsolute(link) && !link.StartsWith(prefix + "/", StringComparison.Ordinal) ? prefix + link : link;
    }

    /// <summary>Copies a page as it comes; only an unfinished tag waits.</summary>
    public async Task CopyAsync(Stream page, Stream target, CancellationToken cancellationToken)
    {
        var buffer = new byte[16 * 1024];
        using var ready = new MemoryStream();
        int read;
        while ((read = await page.ReadAsync(buffer, cancellationToken)) > 0)
        {
            Take(buffer.AsSpan(0, read), ready);
            await target.WriteAsync(ready.GetBuffer().AsMemory(0, (int)ready.Length), cancellationToken);
            await target.FlushAsync(cancellationToken);
            ready.SetLength(0);
        }

        await target.WriteAsync(_tag.GetBuffer().AsMemory(0, (int)_tag.Length), cancellationToken);
    }

    private static bool IsAbsolute(string link) => link.StartsWith('/') && !link.StartsWith("//", StringComparison.Ordinal);

    private void Take(ReadOnlySpan<byte> text, MemoryStream ready)
    {
        foreach (var next in text)
        {
            if (_tag.Length == 0)
            {
                (next == '<' ? _tag : ready).WriteByte(next);
                continue;
            }

            _tag.WriteByte(next);
            var isTag = _tag.Length > 2 || char.IsAsciiLetter((char)next);
            if (_quote != 0)
            {
                _quote = next == _quote ? (byte)0 : _quote;
            }
            else if (next is (byte)'"' or (byte)'\'')
            {
                _quote = next;
            }

            if (!isTag || _tag.Length > MaxTag || (next == '>' && _quote == 0))
            {
                // Every byte is a character of its own in this encoding, whatever the page's own is.
                ready.Write(isTag && _tag.Length <= MaxTag ? Encoding.Latin1.GetBytes(Links().Replace(Encoding.Latin1.GetString(_tag.GetBuffer(), 0, (int)_tag.Length), Lead))
                    : _tag.GetBuffer().AsSpan(0, (int)_tag.Length));
                _tag.SetLength(0);
                _quote = 0;
            }
        }
    }

    private string Lead(Match match) => match.Groups[1].Value + Lead(match.Groups[2].Value, origin: "\0");

    [GeneratedRegex("""([\s"'](?:href|src|action|formaction|data|poster|cite|background|codebase|longdesc|manifest|icon)\s{0,4}=\s{0,4}["']?)(/[^\s"'>]*)""", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Links();
}
