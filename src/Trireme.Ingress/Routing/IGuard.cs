using System.Net;
using Microsoft.AspNetCore.Http;

namespace Trireme.Ingress.Routing;

/// <summary>Decides who may use a rule.</summary>
internal interface IGuard
{
    /// <summary>Whether it does more than limit rates.</summary>
    bool Restricts { get; }

    bool AsksForCertificate { get; }

    /// <summary>Checks only the source ranges. An unknown address passes no list.</summary>
    bool Allows(IPAddress? client);

    /// <summary>Returns null if the request may go on, and otherwise the status of the response.</summary>
    /// <param name="http">The request.</param>
    /// <param name="exchange">Has the client's address.</param>
    /// <param name="needsLogin">False for redirects and CORS preflights, which never reach a backend.</param>
    ValueTask<int?> CheckAsync(HttpContext http, Exchange exchange, bool needsLogin);
}
