using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Cbor;

/// <summary>Lets the audit log, handlers, peers and extension servers see JSON only: a body in CBOR is decoded before they are asked.</summary>
internal sealed class CborBodyStage(RequestHandler next)
{
    /// <exception cref="ApiStatusException">400: the body is no CBOR that Kubernetes takes; 413: it is too large.</exception>
    public Task InvokeAsync(HttpContext http, RequestContext context) =>
        context.Info is { IsResourceRequest: true, IsReadOnly: false } && !LongRunning.Is(context.Info) && TypeInJson(http.Request.ContentType) is { } type
            ? DecodedAsync(http, context, type)
            : next(http, context);

    private static string? TypeInJson(string? contentType) => contentType?.Contains("cbor", StringComparison.OrdinalIgnoreCase) != true ? null
        : contentType.Split(';')[0].Trim().ToLowerInvariant() switch
        {
            CborAnswerStage.MediaType => JsonAnswer.ContentType,
            "application/apply-patch+cbor" => "application/apply-patch+yaml",
            "application/strategic-merge-patch+cbor" => "application/strategic-merge-patch+json",
            _ => null,
        };

    private async Task DecodedAsync(HttpContext http, RequestContext context, string type)
    {
        var body = await JsonAnswer.ReadBodyAsync(http);
        try
        {
            body = body.Length > 0 ? CborDecoder.ToJson(body) : body;
        }
        catch (FormatException e)
        {
            throw new ApiStatusException(ApiStatus.BadRequest(e.Message));
        }

        (http.Request.Body, http.Request.ContentLength, http.Request.ContentType) = (new MemoryStream(body), body.Length, type);
        http.Request.Headers.TransferEncoding = default;
        await next(http, context);
    }
}
