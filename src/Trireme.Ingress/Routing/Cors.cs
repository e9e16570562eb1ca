using System.Globalization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace Trireme.Ingress.Routing;

/// <summary>Which other sites' pages may read the answers. A star is answered with what was asked for, since browsers take it literally when there are credentials.</summary>
internal record Cors(string[] Origins, bool AllowsCredentials, string Methods, string Headers, string Exposed, int MaxAge)
{
    public virtual bool IsPreflight(HttpRequest request) => HttpMethods.IsOptions(request.Method) && request.Headers.Origin.Count > 0 && request.Headers.AccessControlRequestMethod.Count > 0;

    /// <summary>Has the last word: what a backend allows besides is taken back.</summary>
    public virtual void Apply(HttpRequest request, IHeaderDictionary answer)
    {
        answer.Vary = StringValues.Concat(answer.Vary, "Origin");
        answer.AccessControlAllowOrigin = answer.AccessControlAllowCredentials = default;
        if (request.Headers.Origin is not [{ } origin] || !RequestPath.IsPrintable(origin) || !Array.Exists(Origins, allowed => Fits(allowed, origin)))
        {
            return;
        }

        answer.AccessControlAllowOrigin = origin;
        answer.AccessControlAllowCredentials = AllowsCredentials ? "true" : null;
        answer.AccessControlExposeHeaders = Said(Exposed, AllowsCredentials ? default : new StringValues("*"));
        if (IsPreflight(request))
        {
            answer.AccessControlAllowMethods = Said(Methods, request.Headers.AccessControlRequestMethod);
            answer.AccessControlAllowHeaders = Said(Headers, request.Headers.AccessControlRequestHeaders);
            answer.AccessControlMaxAge = MaxAge.ToString(CultureInfo.InvariantCulture);
        }
    }

    private static StringValues Said(string allowed, StringValues asked) =>
        allowed.Length == 0 ? default : allowed != "*" ? new StringValues(allowed) : asked.ToString().AsSpan().ContainsAnyExceptInRange(' ', '~') ? default : asked;

    protected static bool Fits(string allowed, string origin)
    {
        var star = allowed.IndexOf('*', StringComparison.Ordinal);
        return star < 0
            ? allowed.Equals(origin, StringComparison.OrdinalIgnoreCase)
            : origin.Length >= allowed.Length && origin.AsSpan().StartsWith(allowed.AsSpan(0, star), StringComparison.OrdinalIgnoreCase)
                && origin.AsSpan().EndsWith(allowed.AsSpan(star + 1), StringComparison.OrdinalIgnoreCase);
    }
}
