using System.Globalization;
using Microsoft.AspNetCore.Http;

namespace Trireme.Ingress.Routing;

/// <summary>CORS as in ingress-nginx, which leaves requests from other origins to the backend.</summary>
/// <remarks>
/// Its defaults are a star and credentials. Echoing the origin for that star would expose users' data.
/// </remarks>
internal sealed record NginxCors(
    string[] Origins,
    bool AllowsCredentials,
    string Methods,
    string Headers,
    string Exposed,
    int MaxAge
) : Cors(Origins, AllowsCredentials, Methods, Headers, Exposed, MaxAge)
{
    public override bool IsPreflight(HttpRequest request) =>
        HttpMethods.IsOptions(request.Method) && AllowedOrigin(request) is not null;

    public override void Apply(HttpRequest request, IHeaderDictionary answer)
    {
        var origin = AllowedOrigin(request);
        if (origin != "*")
        {
            answer.Append("Vary", "Origin");
        }

        if (origin is null)
        {
            return;
        }

        answer.AccessControlAllowOrigin = origin;
        answer.AccessControlAllowMethods = Methods;
        answer.AccessControlAllowHeaders = Headers;
        answer.AccessControlMaxAge = MaxAge.ToString(CultureInfo.InvariantCulture);
        if (AllowsCredentials)
        {
            answer.AccessControlAllowCredentials = "true";
        }

        if (Exposed.Length > 0)
        {
            answer.AccessControlExposeHeaders = Exposed;
        }
    }

    private string? AllowedOrigin(HttpRequest request)
    {
        if (Origins.Contains("*"))
        {
            return "*";
        }

        // A wildcard stands for one label.
        return
            request.Headers.Origin is [{ } origin]
            && RequestPath.IsPrintable(origin)
            && Array.Exists(Origins, allowed =>
                Fits(allowed, origin) && allowed.AsSpan().Count('.') == origin.AsSpan().Count('.')
            )
            ? origin
            : null;
    }
}
