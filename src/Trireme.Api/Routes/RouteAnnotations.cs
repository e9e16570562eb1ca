using System.Text.RegularExpressions;

namespace Trireme.Api.Routes;

/// <summary>Classifies the annotations of other ingress controllers.</summary>
/// <remarks>
/// Controllers keep adding annotations, so restrictions are recognized by the words in their names. References to
/// middlewares, plugins and policies count as restrictions, because their content is unknown.
/// </remarks>
public static partial class RouteAnnotations
{
    /// <summary>Whether an annotation is meant for another controller, and not for Helm or cert-manager.</summary>
    public static bool IsForAnotherController(string key) =>
        key != WellKnownAnnotations.IngressClass && Controller().IsMatch(key);

    /// <summary>Whether an annotation forbids serving its route over plain HTTP.</summary>
    /// <param name="key">The annotation's key.</param>
    /// <param name="value">Its value.</param>
    /// <param name="hasTls">Whether the route has a certificate.</param>
    public static bool RequiresHttps(string key, string value, bool hasTls)
    {
        if (!IsForAnotherController(key))
        {
            return false;
        }

        return NameOf(key) switch
        {
            _ when AnnotationValues.Flag(value) == false && NginxAnnotations.IsNginx(key) => false,

            // ALB takes its certificates from elsewhere. The others redirect only hosts that have one.
            "ssl-redirect" => !IsOff(value) && (hasTls || key.StartsWith("alb.", StringComparison.Ordinal)),
            "force-ssl-redirect" or "force-https" or "redirect-to-https" or "http-to-https" or "router.tls" => !IsOff(
                value
            ),
            "ingress.allow-http" or "allow-http" => Items(value) is ["false"],
            "router.entrypoints" or "protocols" => !IsOff(value) && Items(value).All(IsEncrypted),
            _ => false,
        };
    }

    /// <summary>Whether an annotation limits, or may limit, who can use a route.</summary>
    public static bool Restricts(string key, string value)
    {
        if (!IsForAnotherController(key) || IsOff(value))
        {
            return false;
        }

        return NameOf(key) switch
        {
            "scheme" => Items(value) is ["internal"],

            // A custom entry point is usually a port that only a private network reaches.
            "router.entrypoints" => !Items(value).All(entry => IsEncrypted(entry) || entry is "web" or "http"),
            var name when Snippet().IsMatch(name) => !HarmlessSnippet().IsMatch(value),
            var name when Unrelated().IsMatch(name) => false,
            var name when AllowList().IsMatch(name) => !AllowsEverybody(value),
            var name => Restriction().IsMatch(name),
        };
    }

    /// <summary>Whether the annotation's controller also reads it from a backend Service.</summary>
    internal static bool AppliesToServices(string key) => ServiceController().IsMatch(key);

    /// <summary>Whether the annotation's controller applies it to every Ingress of the same host.</summary>
    internal static bool AppliesToHost(string key) => HostWide().IsMatch(NameOf(key));

    private static string NameOf(string key) => key[(key.LastIndexOf('/') + 1)..].ToLowerInvariant().Replace('_', '-');

    private static string[] Items(string value) =>
        value
            .ToLowerInvariant()
            .Split([',', ' ', '\n'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    private static bool IsOff(string value) => Items(value) is [] or ["false" or "off" or "none" or "disabled"];

    private static bool IsEncrypted(string protocol) => protocol is "websecure" or "https" or "grpcs" or "wss";

    // cert-manager puts such a list on the Ingress of every HTTP-01 challenge. HAProxy excludes a range with "!".
    private static bool AllowsEverybody(string ranges) =>
        Items(ranges).Contains("0.0.0.0/0")
        && !ranges.Contains('!', StringComparison.Ordinal)
        && (Items(ranges).Contains("::/0") || !ranges.Contains(':', StringComparison.Ordinal));

    [GeneratedRegex(
        @"^kubernetes\.io/ingress\.|^traefik\.|^[^/]*(ingress\.|nginx\.|haproxy|traefik\.|konghq\.com|projectcontour\.io"
            + @"|apisix\.apache\.org|getambassador\.io|zalando\.org|higress\.io|networking\.gke\.io|f5\.com"
            + @"|ako\.vmware\.com|ngrok\.com|tailscale\.com|bunkerweb\.io)[^/]*/"
    )]
    private static partial Regex Controller();

    [GeneratedRegex(@"^(haproxy|konghq\.com/|(alb\.)?ingress\.kubernetes\.io/|traefik\.[^/]*/service\.)")]
    private static partial Regex ServiceController();

    [GeneratedRegex(@"^(auth-tls-|server-snippet|client-ca|router\.tls\.options)")]
    private static partial Regex HostWide();

    [GeneratedRegex("snippet|^config-(backend|frontend)")]
    private static partial Regex Snippet();

    // Only comments, and nginx directives that set headers, sizes, timeouts, caching and rate limits.
    [GeneratedRegex(
        @"\A(?>\s+|#[^\n]*|(more_set_headers|more_clear_headers|add_header|expires|charset|gzip\w*|client_max_body_size"
            + @"|proxy_(set_header|hide_header|ignore_headers|http_version|cache\w*|buffer\w+|\w+_timeout)"
            + @"|grpc_set_header|limit_(req|conn|rate)\w*)"
            + @"(?>\s+(""[^""\\]*""|'[^'\\]*'|[^\s;{}""'#\\]+))+\s*;)*\z"
    )]
    private static partial Regex HarmlessSnippet();

    [GeneratedRegex(
        @"cors|limit|allow-http$|allow-public|proxy-(ssl|protocol)"
            + "|(ssl|referrer|content-security|feature|permissions|retry|lb|balance|external-traffic)-policy"
    )]
    private static partial Regex Unrelated();

    [GeneratedRegex("(white|allow)-?list|inbound-cidrs")]
    private static partial Regex AllowList();

    [GeneratedRegex(
        "auth|jwt|oidc|saml|ldap|api-?key|csrf|mtls|client-(ca|crl|cert)|verify-client|passthrough"
            + "|deny|black-?list|source-range|security-group|private-ip|access-control|restrict"
            + "|waf|modsecurity|owasp|app-protect|middleware|plugin|polic(y|ies)|skipper-(filter|predicate|routes)"
            + @"|tls\.options|^conditions\.|^modules$|^internal$|\b(allow|block|acl\b)"
    )]
    private static partial Regex Restriction();
}
