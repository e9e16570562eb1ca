using System.Net;
using System.Text.RegularExpressions;
using Trireme.Api.Models.Networking.V1;

namespace Trireme.Api.Routes;

/// <summary>The ingress-nginx annotations of one Ingress: the values that apply, and why the others do not.</summary>
/// <remarks>Names are given without <see cref="Prefix"/>.</remarks>
public sealed partial class NginxAnnotations
{
    public const string Prefix = "nginx.ingress.kubernetes.io/";

    private readonly Ingress _ingress;
    private readonly Dictionary<string, string> _values = [];
    private readonly List<RejectedAnnotation> _rejected = [];

    public NginxAnnotations(Ingress ingress)
    {
        _ingress = ingress;
        var keys = (ingress.Metadata.Annotations ?? []).Keys.Where(IsNginx).Order(StringComparer.Ordinal);
        foreach (var key in keys)
        {
            var name = key[Prefix.Length..];
            if (Written(name) is { } value)
            {
                Read(name, value);
            }
        }
    }

    public IReadOnlyList<RejectedAnnotation> Rejected => _rejected;

    /// <summary>Whether any annotation applies.</summary>
    public bool IsUsed => _values.Count > 0;

    public bool IsCanary => Flag("canary") == true;

    /// <summary>Whether clients must log in.</summary>
    public bool HasLogin => (this["auth-type"] ?? this["auth-url"]) is not null;

    /// <summary>The access restrictions that apply.</summary>
    public IEnumerable<KeyValuePair<string, string>> Restrictions =>
        _values.Where(entry => RouteAnnotations.Restricts(Prefix + entry.Key, entry.Value));

    /// <summary>A valid value, or null.</summary>
    public string? this[string name] => _values.GetValueOrDefault(name);

    public bool? Flag(string name) => AnnotationValues.Flag(this[name]);

    public int? Number(string name) => AnnotationValues.Number(this[name]);

    public IPNetwork[]? Ranges(string name) => this[name] is { } text ? AnnotationValues.Ranges(text) : null;

    /// <summary>A value whether or not it is valid. An empty one counts as absent.</summary>
    public string? Written(string name) =>
        _ingress.Metadata.Annotations?.GetValueOrDefault(Prefix + name)?.Trim() is { Length: > 0 } value ? value : null;

    /// <summary>The rewrite target of a path, unless that is the path itself.</summary>
    public string? RewriteOf(string? path) => this["rewrite-target"] is { } target && target != path ? target : null;

    internal static bool IsNginx(string key) => key.StartsWith(Prefix, StringComparison.Ordinal);

    private void Read(string name, string value)
    {
        var syntax = NginxAnnotationTable.All.GetValueOrDefault(name);
        if (syntax is not null && name.EndsWith("-secret", StringComparison.Ordinal))
        {
            value =
                value.Split('/') is [var space, var secret] && space == _ingress.Metadata.Namespace ? secret : value;
        }

        var key = Prefix + name;
        if (WhyNot(name, value, syntax) is { } reason)
        {
            _rejected.Add(new(key, reason, Protects(name, value)));
        }
        else if (AccessRestrictions.AreWaived(_ingress.Metadata) && RouteAnnotations.Restricts(key, value))
        {
            _rejected.Add(new(key, $"is not enforced until you remove {AccessRestrictions.ServeUnprotected}", false));
        }
        else
        {
            _values[name] = value;
        }
    }

    private string? WhyNot(string name, string value, AnnotationSyntax? syntax)
    {
        if (syntax is null)
        {
            return name.EndsWith("snippet", StringComparison.Ordinal) ? "is never executed" : "is not supported";
        }

        if (!syntax.Accepts(value))
        {
            return $"must be {syntax.Form}";
        }

        if (syntax.Needs is { } needed && Written(needed) is null)
        {
            return $"needs {needed}";
        }

        var isPassthrough = AnnotationValues.Flag(Written("ssl-passthrough")) == true;
        return name switch
        {
            "auth-type" or "auth-url" or "auth-tls-secret" or "limit-rps" or "limit-rpm" when isPassthrough =>
                "cannot be combined with ssl-passthrough",
            "ssl-passthrough" when isPassthrough && HasRuleWithoutHost() => "needs a host in every rule",
            "auth-url"
                when NginxTemplate.ParseAuthUrl(value)!.Host is null
                    && (HasRuleWithoutHost() || _ingress.Spec?.DefaultBackend is not null) =>
                "can use $host only with a host in every rule and no default backend",
            _ => null,
        };
    }

    private bool HasRuleWithoutHost() => RouteClassifier.HostsOf(_ingress).DefaultIfEmpty("").Contains("");

    // Whether it is unsafe to serve the Ingress without this annotation.
    private bool Protects(string name, string value)
    {
        if (AuthTuning().IsMatch(name))
        {
            return false;
        }

        // Beside a login, a header that a snippet would have set may carry an identity, which clients could now forge.
        var authenticates = (Written("auth-type") ?? Written("auth-url") ?? Written("auth-tls-secret")) is not null;
        var usesTls = Written("backend-protocol")?.EndsWith("S", StringComparison.OrdinalIgnoreCase) == true;
        return RouteAnnotations.Restricts(Prefix + name, value)
            || (authenticates && CustomHeader().IsMatch(value))
            || (usesTls && name is "proxy-ssl-secret" or "proxy-ssl-verify" && value != "false");
    }

    [GeneratedRegex("^auth-(cache|keepalive)")]
    private static partial Regex AuthTuning();

    [GeneratedRegex(
        @"(proxy|grpc)_set_header(?>\s+[""']?)(?!(Upgrade|Connection|Host|X-Real-IP|X-Original-(URL|URI|Method)"
            + @"|X-Forwarded-(For|Host|Proto|Port|Method|Uri))[\s""'])",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex CustomHeader();
}

/// <summary>An annotation that does not apply.</summary>
/// <param name="Key">Its whole key.</param>
/// <param name="Reason">Completes a sentence that starts with the key.</param>
/// <param name="Restricts">Whether it closes the route, unless restrictions are waived.</param>
public sealed record RejectedAnnotation(string Key, string Reason, bool Restricts)
{
    public override string ToString() => $"{Key} {Reason}";
}
