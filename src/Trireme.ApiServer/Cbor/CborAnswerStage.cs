using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Cbor;

/// <summary>For a client that likes CBOR better than JSON: asks all behind it for JSON, and makes CBOR of that on its way out. Failures are answers too.</summary>
internal sealed class CborAnswerStage(TimeProvider time, RequestDelegate next)
{
    /// <summary>Of one data item.</summary>
    public const string MediaType = "application/cbor";

    /// <summary>Of a watch.</summary>
    public const string SequenceMediaType = "application/cbor-seq";

    /// <summary>Leaves every other client alone, and whatever is no resource or comes from a pod.</summary>
    public Task InvokeAsync(HttpContext http) =>
        PrefersCbor(http.Request.Headers.Accept.ToString()) && RequestInfoFactory.Create(http) is { IsResourceRequest: true } info && !LongRunning.IsStream(info.Subresource)
            ? EncodedAsync(http, info.Verb == "watch")
            : next(http);

    // Protobuf is left out: where it is liked still better and there is a message, no JSON comes.
    private static bool PrefersCbor(ReadOnlySpan<char> accept)
    {
        if (!accept.Contains(MediaType, StringComparison.Ordinal))
        {
            return false;
        }

        var (best, isCbor) = ((Quality: 0f, IsNamed: true), false);
        foreach (var range in accept.Split(','))
        {
            var type = new MediaRange(accept[range]);
            if ((type.IsWildcard || type.Type is MediaType or SequenceMediaType or JsonAnswer.ContentType or "application/yaml") && type.Rank.CompareTo(best) > 0)
            {
                (best, isCbor) = (type.Rank, type.Type is MediaType or SequenceMediaType);
            }
        }

        return isCbor;
    }

    private async Task EncodedAsync(HttpContext http, bool isWatch)
    {
        var headers = http.Request.Headers;
        headers.Accept = headers.Accept.ToString().Replace(SequenceMediaType, MediaType, StringComparison.Ordinal).Replace(MediaType, JsonAnswer.ContentType, StringComparison.Ordinal);

        // Compressed JSON could not be read.
        var takesGzip = Compression.Accepts(http.Request);
        headers.AcceptEncoding = default;
        var original = http.Features.GetRequiredFeature<IHttpResponseBodyFeature>();
        var body = new CborAnswer(http, original, isWatch, takesGzip, time);
        http.Features.Set<IHttpResponseBodyFeature>(body);
        try
        {
            await next(http);
            await body.EndAsync();
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or OperationCanceledException or IOException)
        {
            // Half an answer must not look like a whole one.
            http.Abort();
        }
        finally
        {
            http.Features.Set(original);
        }
    }
}
