using System.Text.RegularExpressions;

namespace Trireme.Api.Routes;

/// <summary>The valid values of an annotation.</summary>
/// <param name="Form">What a value must be, for messages.</param>
/// <param name="Accepts">Tests a value.</param>
/// <param name="Needs">The annotation without which this one protects nothing.</param>
internal sealed record AnnotationSyntax(string Form, Func<string, bool> Accepts, string? Needs = null);

/// <summary>The ingress-nginx annotations that Trireme supports.</summary>
internal static partial class NginxAnnotationTable
{
    private static readonly AnnotationSyntax s_flag = new("true or false", v => AnnotationValues.Flag(v) is not null);
    private static readonly AnnotationSyntax s_number = new("a whole number", v => AnnotationValues.Number(v) >= 0);
    private static readonly AnnotationSyntax s_seconds = new("a number of seconds", v =>
        AnnotationValues.Number(v) > 0
    );
    private static readonly AnnotationSyntax s_size = new("a size such as 8m", v => AnnotationValues.Size(v) >= 0);
    private static readonly AnnotationSyntax s_status = OneOf("301", "302", "303", "307", "308");
    private static readonly AnnotationSyntax s_text = new("at most 1024 characters", v => v.Length <= 1024);
    private static readonly AnnotationSyntax s_pattern = new(LinearPattern.Form, LinearPattern.IsValid);
    private static readonly AnnotationSyntax s_name = new(
        "a name of letters, digits, '.', '_' and '-'",
        Name().IsMatch
    );
    private static readonly AnnotationSyntax s_path = new("a path", v => v[0] == '/' && IsCookieText(v));
    private static readonly AnnotationSyntax s_ranges = new(AnnotationValues.RangesForm, v =>
        AnnotationValues.Ranges(v) is [_, ..]
    );
    private static readonly AnnotationSyntax s_names = new("names separated by commas", v =>
        AnnotationValues.Items(v).All(item => item == "*" || Name().IsMatch(item))
    );
    private static readonly AnnotationSyntax s_url = new("a URL or path in ASCII, with only supported variables", v =>
        NginxTemplate.IsValid(v) && (v[0] == '/' || NginxTemplate.IsAbsolute(v))
    );

    private static readonly AnnotationSyntax s_secret = new("a Secret in the namespace of the Ingress", v =>
        NameRules.Dns1123Subdomain(v).Count == 0
    );

    public static Dictionary<string, AnnotationSyntax> All { get; } =
        new()
        {
            // Redirects and rewrites
            ["ssl-redirect"] = s_flag,
            ["force-ssl-redirect"] = s_flag,
            ["preserve-trailing-slash"] = OneOf("true"),
            ["permanent-redirect"] = s_url,
            ["permanent-redirect-code"] = s_status,
            ["temporal-redirect"] = s_url,
            ["temporal-redirect-code"] = s_status,
            ["app-root"] = new("a path other than /", v => v is ['/', _, ..] && NginxTemplate.IsValid(v)),
            ["use-regex"] = s_flag,
            ["rewrite-target"] = s_url with { Accepts = NginxTemplate.IsValid },
            ["x-forwarded-prefix"] = s_path,
            ["upstream-vhost"] = new("a host name with an optional port", VirtualHost().IsMatch),

            // Sizes and timeouts. Bodies are always streamed, over HTTP/1.1 at least.
            ["proxy-body-size"] = s_size,
            ["proxy-buffer-size"] = s_size,
            ["proxy-connect-timeout"] = s_seconds,
            ["proxy-read-timeout"] = s_seconds,
            ["proxy-send-timeout"] = s_seconds,
            ["proxy-buffering"] = OneOf("off"),
            ["proxy-request-buffering"] = OneOf("off"),
            ["proxy-http-version"] = OneOf("1.1"),

            // Backends
            ["backend-protocol"] = new("HTTP, HTTPS, GRPC or GRPCS", v =>
                v.ToUpperInvariant() is "HTTP" or "HTTPS" or "GRPC" or "GRPCS"
            ),
            ["proxy-next-upstream"] = OneOf("off"),
            ["ssl-passthrough"] = s_flag,
            ["proxy-ssl-secret"] = s_secret,
            ["proxy-ssl-verify"] = OneOf("on", "off"),
            ["proxy-ssl-verify-depth"] = s_number,
            ["proxy-ssl-name"] = new("a host name", v => Uri.CheckHostName(v) != UriHostNameType.Unknown),
            ["proxy-ssl-server-name"] = OneOf("on", "off"),
            ["proxy-ssl-protocols"] = OneOf("TLSv1.2", "TLSv1.3", "TLSv1.2 TLSv1.3", "TLSv1.3 TLSv1.2"),

            // Access
            ["allowlist-source-range"] = s_ranges,
            ["whitelist-source-range"] = s_ranges,
            ["denylist-source-range"] = s_ranges,
            ["satisfy"] = OneOf("all", "any"),
            ["enable-global-auth"] = OneOf("false"),
            ["auth-type"] = OneOf("basic") with { Needs = "auth-secret" },
            ["auth-secret"] = s_secret with { Needs = "auth-type" },
            ["auth-secret-type"] = OneOf("auth-file", "auth-map") with { Needs = "auth-type" },
            ["auth-realm"] = s_text,
            ["auth-url"] = new("an HTTP or HTTPS URL whose host is fixed or $host, with only supported variables", v =>
                NginxTemplate.ParseAuthUrl(v) is not null
            ),
            ["auth-method"] = OneOf("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS") with
            {
                Needs = "auth-url",
            },
            ["auth-signin"] = s_url with { Needs = "auth-url" },
            ["auth-signin-redirect-param"] = s_name with { Needs = "auth-url" },
            ["auth-request-redirect"] = s_url with { Needs = "auth-url" },
            ["auth-response-headers"] = s_names with { Needs = "auth-url" },
            ["auth-always-set-cookie"] = s_flag with { Needs = "auth-url" },
            ["auth-tls-secret"] = s_secret,
            ["auth-tls-verify-client"] = OneOf("on", "off", "optional", "optional_no_ca") with
            {
                Needs = "auth-tls-secret",
            },
            ["auth-tls-verify-depth"] = s_number with { Needs = "auth-tls-secret" },
            ["auth-tls-match-cn"] = s_pattern with { Needs = "auth-tls-secret" },
            ["auth-tls-error-page"] = s_url with { Needs = "auth-tls-secret" },
            ["auth-tls-pass-certificate-to-upstream"] = s_flag with { Needs = "auth-tls-secret" },
            ["limit-rps"] = s_number,
            ["limit-rpm"] = s_number,
            ["limit-burst-multiplier"] = s_number,
            ["limit-allowlist"] = s_ranges,
            ["limit-whitelist"] = s_ranges,

            // CORS
            ["enable-cors"] = s_flag,
            ["cors-allow-origin"] = new("* or origins such as https://*.example.com, separated by commas", v =>
                AnnotationValues.Items(v).All(AnnotationValues.IsOrigin)
            ),
            ["cors-allow-methods"] = s_names,
            ["cors-allow-headers"] = s_names,
            ["cors-expose-headers"] = s_names,
            ["cors-allow-credentials"] = s_flag,
            ["cors-max-age"] = s_number,

            // Sessions
            ["affinity"] = OneOf("cookie"),
            ["affinity-mode"] = OneOf("persistent"),
            ["affinity-canary-behavior"] = OneOf("sticky", "legacy"),
            ["session-cookie-name"] = s_name,
            ["session-cookie-path"] = s_path,
            ["session-cookie-domain"] = s_name,
            ["session-cookie-samesite"] = new("None, Lax or Strict", v =>
                v.ToUpperInvariant() is "NONE" or "LAX" or "STRICT"
            ),
            ["session-cookie-secure"] = s_flag,
            ["session-cookie-max-age"] = s_number,
            ["session-cookie-expires"] = s_number,
            ["session-cookie-change-on-failure"] = OneOf("true"),

            // Canaries
            ["canary"] = s_flag,
            ["canary-by-header"] = s_name,
            ["canary-by-header-value"] = s_text,
            ["canary-by-header-pattern"] = s_pattern,
            ["canary-by-cookie"] = s_name,
            ["canary-weight"] = s_number,
            ["canary-weight-total"] = s_number,
        };

    private static AnnotationSyntax OneOf(params string[] values) =>
        new(string.Join(" or ", values), v => values.Contains(v));

    private static bool IsCookieText(string text) => text.All(c => c is > ' ' and <= '~' and not (';' or '$'));

    [GeneratedRegex(@"^[a-zA-Z0-9._-]{1,256}\z")]
    private static partial Regex Name();

    [GeneratedRegex(@"^([a-zA-Z0-9._-]|\$(service_name|namespace)\b){1,253}(:[0-9]{1,5})?\z")]
    private static partial Regex VirtualHost();
}
