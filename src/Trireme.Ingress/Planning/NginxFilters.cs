using Microsoft.AspNetCore.Http;
using Trireme.Api.Routes;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Planning;

/// <summary>Compiles the ingress-nginx annotations that refer to no other object.</summary>
internal static class NginxFilters
{
    private const string CorsMethods = "GET, PUT, POST, DELETE, PATCH, OPTIONS";
    private const string CorsHeaders =
        "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization";

    /// <param name="nginx">The annotations.</param>
    /// <param name="path">Null for the default backend, whose paths are not rewritten.</param>
    /// <param name="space">The backend's namespace.</param>
    /// <param name="service">The backend's name.</param>
    public static Filters Compile(NginxAnnotations nginx, string? path, string space, string service)
    {
        if (!nginx.IsUsed)
        {
            return Filters.None;
        }

        var target = path is null ? null : nginx.RewriteOf(path);
        var host = nginx["upstream-vhost"] is { } vhost
            ? NginxTemplate.Expand(vhost, name => name == "namespace" ? space : service)
            : null;
        return new Filters
        {
            Redirect = Redirect(nginx, target),
            Rewrite = new Location(null, host, null, null, null, 0) { Template = target },
            Request =
                nginx["x-forwarded-prefix"] is { } prefix && target is not null
                    ? new([("X-Forwarded-Prefix", prefix)], [], [])
                    : null,
            Cors = nginx.Flag("enable-cors") == true ? Cors(nginx) : null,
        };
    }

    public static Location RedirectTo(string template, int status) =>
        new(null, null, null, null, null, status) { Template = template };

    /// <summary>One timer covers both directions, so the longer timeout applies.</summary>
    public static TimeSpan? IdleTimeout(NginxAnnotations nginx)
    {
        const int NginxDefault = 60,
            Longest = 24 * 24 * 3600;
        var (read, send) = (nginx.Number("proxy-read-timeout"), nginx.Number("proxy-send-timeout"));
        return (read ?? send) is null
            ? null
            : TimeSpan.FromSeconds(Math.Min(Math.Max(read ?? NginxDefault, send ?? 0), Longest));
    }

    public static SessionCookie? Session(NginxAnnotations nginx, string? path)
    {
        if (nginx["affinity"] is null)
        {
            return null;
        }

        // Browsers would never send a cookie whose path is a pattern.
        var isPlain = path?.All(c => char.IsAsciiLetterOrDigit(c) || c is '/' or '-' or '_' or '.') == true;
        (string Name, string? Value)[] attributes =
        [
            ("Path", nginx["session-cookie-path"] ?? (isPlain ? path : "/")),
            ("Domain", nginx["session-cookie-domain"]),
            ("Max-Age", nginx["session-cookie-max-age"] ?? nginx["session-cookie-expires"]),
            ("SameSite", nginx["session-cookie-samesite"]),
        ];
        return new SessionCookie(
            nginx["session-cookie-name"] ?? "INGRESSCOOKIE",
            string.Concat(attributes.Where(a => a.Value is not null).Select(a => $"; {a.Name}={a.Value}")),
            nginx.Flag("session-cookie-secure") == true
        );
    }

    private static Location? Redirect(NginxAnnotations nginx, string? rewrite)
    {
        if (nginx["temporal-redirect"] is { } temporary)
        {
            return RedirectTo(temporary, nginx.Number("temporal-redirect-code") ?? StatusCodes.Status302Found);
        }

        if (nginx["permanent-redirect"] is { } permanent)
        {
            return RedirectTo(
                permanent,
                nginx.Number("permanent-redirect-code") ?? StatusCodes.Status301MovedPermanently
            );
        }

        return rewrite is not null && NginxTemplate.IsAbsolute(rewrite)
            ? RedirectTo(rewrite, StatusCodes.Status302Found) with
            {
                KeepsQuery = true,
            }
            : null;
    }

    private static NginxCors Cors(NginxAnnotations nginx)
    {
        // An invalid value must not bring back the default, which allows more.
        return new(
            [.. AnnotationValues.Items(nginx.Written("cors-allow-origin") ?? "*").Where(AnnotationValues.IsOrigin)],
            nginx.Flag("cors-allow-credentials") ?? nginx.Written("cors-allow-credentials") is null,
            Names("cors-allow-methods") ?? CorsMethods,
            Names("cors-allow-headers") ?? CorsHeaders,
            Names("cors-expose-headers") ?? "",
            nginx.Number("cors-max-age") ?? 1728000
        );

        string? Names(string name) => nginx[name] is { } list ? string.Join(", ", AnnotationValues.Items(list)) : null;
    }
}
