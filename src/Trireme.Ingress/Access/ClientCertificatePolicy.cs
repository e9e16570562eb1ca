using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Access;

/// <summary>The client certificates that a rule accepts.</summary>
/// <remarks>Each request is checked, because its Host need not be the name in the handshake.</remarks>
internal sealed record ClientCertificatePolicy(X509Certificate2Collection Authorities, int MaxIntermediates)
{
    private static readonly string[] s_headers =
    [
        "ssl-client-verify",
        "ssl-client-subject-dn",
        "ssl-client-issuer-dn",
        "ssl-client-cert",
    ];

    public bool IsRequired { get; init; }

    /// <summary>Whether the backend decides about certificates that fail verification.</summary>
    public bool AllowsUntrusted { get; init; }

    public Regex? Subject { get; init; }

    public string? ErrorPage { get; init; }

    public bool ForwardsCertificate { get; init; }

    /// <summary>Returns null if the client is accepted, and otherwise the status of the response.</summary>
    public int? Check(HttpContext http, Exchange exchange)
    {
        var client = http.Features.Get<ClientCertificate>();
        if (client is null && exchange.Door.IsTls)
        {
            // This handshake asked for no certificate. Clients repeat the request on a new connection.
            http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
            return StatusCodes.Status421MisdirectedRequest;
        }

        var isTrusted = client?.IsTrustedBy(this) == true;
        var isAccepted = client?.Pem is null ? !IsRequired : isTrusted || AllowsUntrusted;
        if (!isAccepted)
        {
            return ErrorPage is null ? StatusCodes.Status400BadRequest : Templates.Redirect(ErrorPage, http, exchange);
        }

        if (Subject?.IsMatch(client?.Subject ?? "") == false)
        {
            return StatusCodes.Status403Forbidden;
        }

        var headers = http.Request.Headers;
        ForwardedHeaders.Remove(headers, s_headers);
        headers["ssl-client-verify"] = "NONE";
        if (client?.Pem is { } pem)
        {
            headers["ssl-client-verify"] = isTrusted ? "SUCCESS" : "FAILED:unable to verify the certificate";
            headers["ssl-client-subject-dn"] = client.Subject;
            headers["ssl-client-issuer-dn"] = client.Issuer;
            headers["ssl-client-cert"] = ForwardsCertificate ? Uri.EscapeDataString(pem) : null;
        }

        return null;
    }
}
