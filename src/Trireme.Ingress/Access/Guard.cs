using System.Net;
using Microsoft.AspNetCore.Http;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Scheduling;

namespace Trireme.Ingress.Access;

/// <summary>One way for a client to prove who it is.</summary>
internal interface ILogin
{
    /// <summary>Returns null if the client is accepted, and otherwise the status of the response.</summary>
    ValueTask<int?> CheckAsync(HttpContext http, Exchange exchange);

    /// <summary>Removes what the backend must not get from a client that was admitted in another way.</summary>
    void Skip(IHeaderDictionary headers);
}

/// <summary>Checks client certificates, rates, source ranges and logins, in this order.</summary>
internal sealed record Guard : IGuard
{
    /// <summary>Null allows every address.</summary>
    public IPNetwork[]? Allowed { get; init; }

    public IPNetwork[]? Denied { get; init; }

    public ClientCertificatePolicy? Certificates { get; init; }

    public ClientRateLimit[] Limits { get; init; } = [];

    /// <summary>Clients to which <see cref="Limits"/> do not apply.</summary>
    public IPNetwork[] Unlimited { get; init; } = [];

    public ILogin[] Logins { get; init; } = [];

    /// <summary>Whether an allowed address or any one login is enough.</summary>
    public bool AnySuffices { get; init; }

    public bool AsksForCertificate => Certificates is not null;

    public bool Restricts => (Allowed ?? Denied) is not null || Certificates is not null || Logins.Length > 0;

    public bool Allows(IPAddress? client) =>
        (Allowed ?? Denied) is null
        || (client is not null && Denied?.Cover(client) != true && Allowed?.Cover(client) != false);

    public async ValueTask<int?> CheckAsync(HttpContext http, Exchange exchange, bool needsLogin)
    {
        if (AsksForCertificate)
        {
            await PollingThreads.LeaveAsync();
        }

        if (Certificates?.Check(http, exchange) is { } refusal)
        {
            return refusal;
        }

        var client = exchange.ClientAddress;
        if (!Unlimited.Cover(client) && !Array.TrueForAll(Limits, limit => limit.TryAcquire(client ?? IPAddress.None)))
        {
            return StatusCodes.Status503ServiceUnavailable;
        }

        if (AnySuffices && Logins.Length > 0)
        {
            return needsLogin ? await CheckAnyAsync(http, exchange) : null;
        }

        int? status = Allows(client) ? null : StatusCodes.Status403Forbidden;
        foreach (var login in needsLogin ? Logins : [])
        {
            status ??= await login.CheckAsync(http, exchange);
        }

        return status;
    }

    private async ValueTask<int?> CheckAnyAsync(HttpContext http, Exchange exchange)
    {
        int? status = Allowed is not null && Allows(exchange.ClientAddress) ? null : StatusCodes.Status403Forbidden;
        foreach (var login in Logins)
        {
            if (status is null)
            {
                login.Skip(http.Request.Headers);
            }
            else if (await login.CheckAsync(http, exchange) is var result and not StatusCodes.Status403Forbidden)
            {
                status = result;
            }
        }

        if (status is null)
        {
            http.Response.Headers.WWWAuthenticate = default;
        }

        return status;
    }
}
