using System.Globalization;
using System.Net.Security;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Routes;
using Trireme.Client;

namespace Trireme.Ingress.Routing;

/// <summary>One port of a Gateway, or of all Ingresses, with everything behind it. A new plan makes new ones: a request sees one from its beginning to its end.</summary>
/// <param name="service">By which its traffic arrives.</param>
/// <param name="port">As clients know it.</param>
/// <param name="isTls">Whether it speaks HTTPS.</param>
/// <param name="ofIngress">Whether it is that of the Ingresses.</param>
internal sealed class Door(NamespacedName service, int port, bool isTls, bool ofIngress = false)
{
    private HashSet<RouteMatch[]>? _withPatterns;

    public int Port => port;

    public string PortText { get; } = port.ToString(CultureInfo.InvariantCulture);

    public bool IsTls => isTls;

    public string Scheme => isTls ? "https" : "http";

    /// <summary>Of its port in the Service.</summary>
    public string Name => $"{Scheme}-{PortText}";

    /// <summary>The same in every plan.</summary>
    public string Key => $"{service}/{Name}";

    /// <summary>The listeners by their host names, and of each the matches by those of the routes. A request belongs to one listener alone.</summary>
    public HostTable<HostTable<RouteMatch[]>> Listeners { get; } = new();

    public HostTable<SslServerAuthenticationOptions[]> Certificates { get; } = new(ofIngress);

    public AcmeChallenges? Challenges { get; set; }

    public ProxyTrust Trust { get; init; } = new();

    /// <summary>Whether <see cref="TlsRuleFor"/> finds a rule for any name.</summary>
    public bool HasTlsRules { get; set; }

    /// <summary>The rule that takes the connections for a name or needs their client certificates, if there is one.</summary>
    public Rule? TlsRuleFor(ReadOnlySpan<char> name) =>
        HasTlsRules ? Array.Find(Listeners.Find(name)?.Find(name) ?? [], match => match.Rule.AffectsHandshake)?.Rule : null;

    /// <summary>The PROXY protocol, tunnels and client certificates work only over TCP.</summary>
    public bool OffersHttp3(ReadOnlySpan<char> name) => Trust.TcpProxies.Length == 0 && TlsRuleFor(name) is null;

    /// <summary>Whether a request for a host may meet a regular expression, which can take up to a second.</summary>
    public bool HasPatternsFor(ReadOnlySpan<char> host)
    {
        var withPatterns = _withPatterns ??= Listeners.Values.SelectMany(hosts => hosts.Values).Where(all => all.Any(match => match.HasPatterns)).ToHashSet();
        var listener = withPatterns.Count > 0 ? Listeners.Find(host) : null;
        var place = 0;
        while (listener is not null && listener.TryNext(host, ref place, out var matches))
        {
            if (withPatterns.Contains(matches))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The first match that accepts a request, or null.</summary>
    public static RouteMatch? Match(HostTable<RouteMatch[]> listener, ReadOnlySpan<char> host, HttpRequest request, string method, RequestPath path, bool loosely)
    {
        var place = 0;
        while (listener.TryNext(host, ref place, out var matches))
        {
            foreach (var match in matches)
            {
                if (match.Accepts(request, method, path, loosely))
                {
                    return match;
                }
            }

            // All namespaces share this listener: what a host's own rules leave must not go to somebody else's wildcard.
            if (listener.OfIngress)
            {
                break;
            }
        }

        return null;
    }

    /// <summary>For the name that a client asks for in its handshake; null when there is none.</summary>
    public SslServerAuthenticationOptions? CertificateFor(string name) => Certificates.Find(name) switch
    {
        null or [] => null,
        [var one] => one,
        var many => (Uri.CheckHostName(name) == UriHostNameType.Dns ? Array.Find(many, c => c.ServerCertificateContext!.TargetCertificate.MatchesHostname(name)) : null) ?? many[0],
    };
}
