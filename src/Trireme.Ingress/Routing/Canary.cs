using Microsoft.AspNetCore.Http;

namespace Trireme.Ingress.Routing;

/// <summary>A second backend of a rule, behind the same guard and filters, that clients can ask for.</summary>
internal sealed record Canary(Backend Backend, double Share, Dice Dice)
{
    /// <summary>A header whose value <c>always</c> or <c>never</c> decides.</summary>
    public string? Header { get; init; }

    /// <summary>The header's value that selects the canary, in place of those two.</summary>
    public TextMatch? HeaderValue { get; init; }

    public string? Cookie { get; init; }

    /// <summary>Whether a session stays with the canary.</summary>
    public bool IsSticky { get; init; }

    public bool Takes(HttpRequest request, Backend? primary, string? session)
    {
        if (Backend.Upstream is not { IsEmpty: false } upstream || primary?.Upstream?.Find(session) is not null)
        {
            return false;
        }

        return (IsSticky && upstream.Find(session) is not null)
            || (ByHeader(request) ?? Choice(Cookie is null ? null : request.Cookies[Cookie]) ?? Dice.Next() < Share);
    }

    private static bool? Choice(string? value) => value is "always" or "never" ? value == "always" : null;

    private bool? ByHeader(HttpRequest request)
    {
        if (Header is null || !request.Headers.TryGetValue(Header, out var values))
        {
            return null;
        }

        if (HeaderValue is null)
        {
            return Choice(values);
        }

        return HeaderValue.Accepts(values.ToString()) ? true : null;
    }
}
