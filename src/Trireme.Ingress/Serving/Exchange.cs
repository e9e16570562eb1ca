using Microsoft.AspNetCore.Http;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.Ingress.Serving;

/// <summary>One request: what has been found out about it, and how it and its answer are changed on their way.</summary>
internal sealed class Exchange(Door door, string client, string host) : HttpTransformer
{
    // The path has its form already, and must arrive as it was matched.
    private static readonly UriCreationOptions s_verbatim = new() { DangerousDisablePathAndQueryCanonicalization = true };

    public Door Door => door;

    public string Client => client;

    /// <summary>As the client wrote it, perhaps with a port.</summary>
    public string Host => host;

    /// <summary>Without a port, and without the dot that may end a name.</summary>
    public ReadOnlySpan<char> HostName => (host.LastIndexOf(':') is var colon && colon > host.LastIndexOf(']') ? host.AsSpan(0, colon) : host).TrimEnd('.');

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

    public Uri UrlAt(Target target) => new(string.Concat(target.Origin, SentPath, Query), in s_verbatim);

    public override async ValueTask TransformRequestAsync(HttpContext httpContext, HttpRequestMessage proxyRequest, string destinationPrefix, CancellationToken cancellationToken)
    {
        await base.TransformRequestAsync(httpContext, proxyRequest, destinationPrefix, cancellationToken);
        proxyRequest.RequestUri = Target is null ? null : UrlAt(Target);
    }

    public override async ValueTask<bool> TransformResponseAsync(HttpContext httpContext, HttpResponseMessage? proxyResponse, CancellationToken cancellationToken)
    {
        var copiesBody = await base.TransformResponseAsync(httpContext, proxyResponse, cancellationToken);

        // YARP takes it for the proxy's own business. Here it is the site's.
        if (proxyResponse?.Headers.NonValidated.TryGetValues("Strict-Transport-Security", out var strict) == true)
        {
            httpContext.Response.Headers.StrictTransportSecurity = strict.ToString();
        }

        FilterAnswer(httpContext);
        return copiesBody;
    }

    public void FilterAnswer(HttpContext http)
    {
        var (ofRule, ofBackend) = (Match!.Rule.Filters, Backend?.Filters);
        ofBackend?.Response?.Apply(http.Response.Headers, inOneLine: false);
        ofRule.Response?.Apply(http.Response.Headers, inOneLine: false);
        (ofBackend?.Cors ?? ofRule.Cors)?.Apply(http.Request, http.Response.Headers);
    }
}
