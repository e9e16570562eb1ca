using Microsoft.AspNetCore.Http;
using Trireme.Ingress.Backends;

namespace Trireme.Ingress.Routing;

/// <summary>Keeps a client with one endpoint. The cookie names it, so every replica chooses the same one.</summary>
internal sealed record SessionCookie(string Name, string Attributes, bool IsAlwaysSecure)
{
    /// <summary>The client's cookie. Of several with this name, the first is that of the longest path.</summary>
    public string? Read(HttpRequest request) =>
        request
            .Headers.Cookie.SelectMany(line => line!.Split(';', StringSplitOptions.TrimEntries))
            .FirstOrDefault(cookie => cookie.StartsWith(Name + "=", StringComparison.Ordinal))
            ?[(Name.Length + 1)..];

    public void Write(HttpContext http, Target target, bool isHttps)
    {
        if (Read(http.Request) != target.Id)
        {
            http.Response.Headers.Append(
                "Set-Cookie",
                $"{Name}={target.Id}{Attributes}{(IsAlwaysSecure || isHttps ? "; Secure" : "")}; HttpOnly"
            );
        }
    }
}
