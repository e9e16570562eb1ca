using System.Globalization;
using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace Trireme.Ingress.Routing;

/// <summary>
/// What backends are told of a request's origin. They believe it, so nothing of it comes from the client.
/// </summary>
internal static class ForwardedHeaders
{
    private const string Prefix = "X-Forwarded-";
    private const string Pseudonym = "1.1 trireme";

    // A Gateway behind a Gateway is fine; one that leads to itself must come to an end.
    private const int MaxHops = 3;

    /// <summary>Drops what the client says of itself, before any rule can see it, and says what is known.</summary>
    public static void Replace(IHeaderDictionary headers, Exchange exchange)
    {
        if (exchange.Door.Trust.HttpProxies.Cover(exchange.ClientAddress))
        {
            ReadFromProxy(headers, exchange);
        }

        List<string>? forged = null;
        foreach (var (name, _) in headers)
        {
            if (IsClaim(name))
            {
                (forged ??= []).Add(name);
            }
        }

        for (var i = 0; i < forged?.Count; i++)
        {
            headers.Remove(forged[i]);
        }

        headers[Prefix + "For"] = headers["X-Real-IP"] = exchange.Client;
        headers[Prefix + "Host"] = exchange.Host;
        headers[Prefix + "Proto"] = exchange.Scheme;
        headers[Prefix + "Port"] =
            exchange.Port == exchange.Door.Port
                ? exchange.Door.PortText
                : exchange.Port.ToString(CultureInfo.InvariantCulture);
    }

    /// <summary>The header <c>Via</c> for the backend; null when the request goes round in circles.</summary>
    public static string? Via(StringValues via) =>
        via.Count == 0 ? Pseudonym
        : via.ToString() is var text && text.AsSpan().Count(Pseudonym) < MaxHops ? $"{text}, {Pseudonym}"
        : null;

    /// <summary>Removes headers in every spelling that a backend might take for them.</summary>
    public static void Remove(IHeaderDictionary headers, string[] names)
    {
        var plain = Array.ConvertAll(names, name => name.Replace('_', '-'));
        foreach (
            var name in headers
                .Keys.Where(key => plain.Contains(key.Replace('_', '-'), StringComparer.OrdinalIgnoreCase))
                .ToList()
        )
        {
            headers.Remove(name);
        }
    }

    private static void ReadFromProxy(IHeaderDictionary headers, Exchange exchange)
    {
        // Each proxy appends its peer. What stands before the last untrusted address is that client's own claim.
        var hops = headers[Prefix + "For"]
            .ToString()
            .Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        for (var i = hops.Length - 1; i >= 0 && exchange.Door.Trust.HttpProxies.Cover(exchange.ClientAddress); i--)
        {
            exchange.ClientAddress = IPEndPoint.TryParse(hops[i], out var hop) ? hop.Address.Canonical() : null;
        }

        var scheme = headers[Prefix + "Proto"]
            .ToString()
            .Split(',', StringSplitOptions.TrimEntries)[^1]
            .ToLowerInvariant();
        if (scheme is "http" or "https" && scheme != exchange.Scheme)
        {
            (exchange.Scheme, exchange.Port) = (scheme, scheme == "https" ? 443 : 80);
        }
    }

    // Behind CGI an underscore is a hyphen, and "Proxy" becomes HTTP_PROXY.
    private static bool IsClaim(string name) =>
        name is ['x' or 'X' or 'f' or 'F' or 'p' or 'P', ..]
        && name.Replace('_', '-') is var plain
        && (
            plain.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase)
            || plain.Equals("X-Real-IP", StringComparison.OrdinalIgnoreCase)
            || plain.Equals("Forwarded", StringComparison.OrdinalIgnoreCase)
            || plain.Equals("Proxy", StringComparison.OrdinalIgnoreCase)
        );
}
