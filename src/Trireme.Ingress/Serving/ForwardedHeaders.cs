using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace Trireme.Ingress.Serving;

/// <summary>What backends are told of a request's origin. They believe it, so nothing of it comes from the client.</summary>
internal static class ForwardedHeaders
{
    private const string Prefix = "X-Forwarded-";
    private const string Pseudonym = "1.1 trireme";

    // A Gateway behind a Gateway is fine; one that leads to itself must come to an end.
    private const int MaxHops = 3;

    /// <summary>Drops what the client says of itself, before any rule can see it, and says what is known.</summary>
    public static void Replace(IHeaderDictionary headers, Exchange exchange)
    {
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
        headers[Prefix + "Proto"] = exchange.Door.Scheme;
        headers[Prefix + "Port"] = exchange.Door.PortText;
    }

    /// <summary>The header <c>Via</c> for the backend; null when the request goes round in circles.</summary>
    public static string? Via(StringValues via) => via.Count == 0 ? Pseudonym : via.ToString() is var text && text.AsSpan().Count(Pseudonym) < MaxHops ? $"{text}, {Pseudonym}" : null;

    // Behind CGI an underscore is a hyphen, and "Proxy" becomes HTTP_PROXY.
    private static bool IsClaim(string name) => name is ['x' or 'X' or 'f' or 'F' or 'p' or 'P', ..] && name.Replace('_', '-') is var plain
        && (plain.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase) || plain.Equals("X-Real-IP", StringComparison.OrdinalIgnoreCase)
            || plain.Equals("Forwarded", StringComparison.OrdinalIgnoreCase) || plain.Equals("Proxy", StringComparison.OrdinalIgnoreCase));
}
