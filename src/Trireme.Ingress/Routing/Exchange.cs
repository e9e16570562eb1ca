using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Trireme.Ingress.Backends;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.Ingress.Routing;

/// <summary>
/// One request: what has been found out about it, and how it and its answer are changed on their way.
/// </summary>
internal sealed class Exchange(Door door, IPAddress? peer, string host) : HttpTransformer, IProxiedRequest
{
    // A response of this size fits in the server's buffer, so a slow client does not delay it.
    private const int SmallResponseBytes = 32 << 10;

    // The path has its form already, and must arrive as it was matched.
    private static readonly UriCreationOptions s_verbatim = new()
    {
        DangerousDisablePathAndQueryCanonicalization = true,
    };

    public Door Door => door;

    /// <summary>Null if a proxy in front has not said it properly.</summary>
    public IPAddress? ClientAddress { get; set; } = door.Trust.Problem is null ? peer : null;

    public string Client => (ClientAddress ?? Peer)?.ToString() ?? "";

    public IPAddress? Peer { get; } = peer;

    /// <summary>What the client used, which differs from the port's behind a trusted proxy.</summary>
    public string Scheme { get; set; } = door.Scheme;

    public bool IsHttps => Scheme == "https";

    /// <summary>The port that the client used, as far as it is known.</summary>
    public int Port { get; set; } = door.Port;

    /// <summary>As it is matched.</summary>
    public string Method { get; set; } = "";

    /// <summary>As the client wrote it, perhaps with a port.</summary>
    public string Host => host;

    /// <summary>Without a port, and without the dot that may end a name.</summary>
    public ReadOnlySpan<char> HostName =>
        (host.LastIndexOf(':') is var colon && colon > host.LastIndexOf(']') ? host.AsSpan(0, colon) : host).TrimEnd(
            '.'
        );

    public RequestPath Path { get; set; }

    /// <summary>With its question mark, or empty.</summary>
    public string Query { get; set; } = "";

    /// <summary>The path that backends are asked for.</summary>
    public string SentPath { get; set; } = "";

    public RouteMatch? Match { get; set; }

    public Backend? Backend { get; set; }

    /// <summary>That of the last try.</summary>
    public Target? Target { get; set; }

    public int Tries { get; set; }

    public int Kind { get; set; }

    public bool IsPinned { get; set; }

    public int Session { get; set; }

    /// <summary>Whether the request's headers allow for a body.</summary>
    public bool CanHaveBody { get; set; }

    /// <summary>Null without a body. Trailers become available when the body has arrived, even if it has none.</summary>
    public IHttpRequestTrailersFeature? Upload { get; set; }

    public bool IsUploading => Upload is { Available: false };

    public bool IsStreaming { get; private set; }

    /// <summary>Whether the backend failed in a way that the status does not show.</summary>
    public bool HasFailed { get; set; }

    public Uri UrlAt(Target target, Backend backend) =>
        new(string.Concat(backend.Tls is null ? target.Origin : target.TlsOrigin, SentPath, Query), in s_verbatim);

    public override async ValueTask TransformRequestAsync(
        HttpContext httpContext,
        HttpRequestMessage proxyRequest,
        string destinationPrefix,
        CancellationToken cancellationToken
    )
    {
        await base.TransformRequestAsync(httpContext, proxyRequest, destinationPrefix, cancellationToken);
        proxyRequest.RequestUri = Target is null ? null : UrlAt(Target, Backend!);
    }

    public override async ValueTask<bool> TransformResponseAsync(
        HttpContext httpContext,
        HttpResponseMessage? proxyResponse,
        CancellationToken cancellationToken
    )
    {
        var copiesBody = await base.TransformResponseAsync(httpContext, proxyResponse, cancellationToken);

        // Another try may follow, so the handler filters its own error responses.
        if (proxyResponse is null)
        {
            return copiesBody;
        }

        // YARP takes it for the proxy's own business. Here it is the site's.
        if (proxyResponse.Headers.NonValidated.TryGetValues("Strict-Transport-Security", out var strict))
        {
            httpContext.Response.Headers.StrictTransportSecurity = strict.ToString();
        }

        AcceptResponse(httpContext);
        return copiesBody;
    }

    /// <summary>Applies the rule to a backend's response, whose status and headers have been copied.</summary>
    private void AcceptResponse(HttpContext http)
    {
        IsStreaming = http.Response.ContentLength is null or > SmallResponseBytes;

        // A session moves only to a replica that does better than its own.
        if (!IsPinned || http.Response.StatusCode < StatusCodes.Status500InternalServerError)
        {
            Match!.Rule.Session?.Write(http, Target!, IsHttps);
        }

        FilterAnswer(http);
    }

    public void FilterAnswer(HttpContext http)
    {
        var (ofRule, ofBackend) = (Match!.Rule.Filters, Backend?.Filters);
        ofBackend?.Response?.Apply(http.Response.Headers, inOneLine: false);
        ofRule.Response?.Apply(http.Response.Headers, inOneLine: false);
        (ofBackend?.Cors ?? ofRule.Cors)?.Apply(http.Request, http.Response.Headers);
    }
}
