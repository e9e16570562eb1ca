using System.Net.Http.Headers;
using Microsoft.AspNetCore.Http;
using Trireme.ApiServer.Requests;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.ApiServer.Connect;

/// <summary>Sends a request on to exactly one URI, without the caller's identity.</summary>
/// <param name="target">The URI.</param>
/// <param name="links">Leads the links of pages and redirections back here; null where the answer is no web site's.</param>
internal sealed class PassThroughTransformer(Uri target, ProxiedLinks? links) : HttpTransformer
{
    private const string Html = "text/html";

    public Uri Target => target;

    /// <summary>Has the last word on the headers of the request.</summary>
    public Action<HttpRequestHeaders>? Introduce { get; init; }

    public override async ValueTask TransformRequestAsync(HttpContext httpContext, HttpRequestMessage proxyRequest, string destinationPrefix, CancellationToken cancellationToken)
    {
        await base.TransformRequestAsync(httpContext, proxyRequest, destinationPrefix, cancellationToken);
        proxyRequest.RequestUri = target;
        proxyRequest.Headers.Host = null;

        // Whoever answers there must not see credentials that are meant for this server.
        proxyRequest.Headers.Remove("Authorization");
        foreach (var header in proxyRequest.Headers.Where(h => h.Key.StartsWith("Impersonate-", StringComparison.OrdinalIgnoreCase)).Select(h => h.Key).ToList())
        {
            proxyRequest.Headers.Remove(header);
        }

        Introduce?.Invoke(proxyRequest.Headers);
        if (links is not null)
        {
            proxyRequest.Headers.TryAddWithoutValidation("X-Forwarded-Uri", httpContext.Request.Path.ToUriComponent());
            if (proxyRequest.Headers.Accept.Any(a => a.MediaType == Html))
            {
                // Compressed links cannot be led.
                proxyRequest.Headers.AcceptEncoding.Clear();
            }
        }
    }

    public override async ValueTask<bool> TransformResponseAsync(HttpContext httpContext, HttpResponseMessage? proxyResponse, CancellationToken cancellationToken)
    {
        var copy = await base.TransformResponseAsync(httpContext, proxyResponse, cancellationToken);
        if (proxyResponse is { IsSuccessStatusCode: true } && httpContext.Features.Get<RequestContext>() is { Info.Verb: "watch" })
        {
            // Also without a first event the client must learn now that its watch stands.
            await httpContext.Response.Body.FlushAsync(cancellationToken);
        }

        if (links is null || proxyResponse is null)
        {
            return copy;
        }

        var response = httpContext.Response;
        if (response.Headers.Location.ToString() is { Length: > 0 } location)
        {
            response.Headers.Location = links.Lead(location, target.GetLeftPart(UriPartial.Authority));
        }

        if (!copy || !IsPage(proxyResponse.Content.Headers) || HttpMethods.IsHead(httpContext.Request.Method))
        {
            return copy;
        }

        response.Headers.ContentLength = null;
        try
        {
            await links.CopyAsync(await proxyResponse.Content.ReadAsStreamAsync(cancellationToken), response.Body, cancellationToken);
        }
        catch (Exception e) when (e is IOException or HttpRequestException or OperationCanceledException)
        {
            // A page that breaks off must not look whole.
            httpContext.Abort();
        }

        return false;
    }

    private static bool IsPage(HttpContentHeaders headers) => headers.ContentType?.MediaType == Html && headers.ContentEncoding.Count == 0;
}
