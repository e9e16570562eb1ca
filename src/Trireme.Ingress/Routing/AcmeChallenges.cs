using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Routes;

namespace Trireme.Ingress.Routing;

/// <summary>Answers HTTP-01 challenges for the hosts whose certificates Trireme orders.</summary>
/// <remarks>
/// An answer is the token and the thumbprint of the account's key (RFC 8555, 8.1). Every replica can therefore give it
/// without hearing of the order, and it helps nobody who lacks that key.
/// </remarks>
internal sealed class AcmeChallenges(string thumbprint, IEnumerable<string> hosts)
{
    private readonly HashSet<string> _hosts = new(hosts, StringComparer.OrdinalIgnoreCase);

    /// <summary>The JWK thumbprint (RFC 7638) of a P-256 key; null if the PEM text holds none.</summary>
    public static string? ThumbprintOf(byte[]? pem)
    {
        try
        {
            using var key = ECDsa.Create();
            key.ImportFromPem(Encoding.UTF8.GetString(pem ?? []));
            var point = key.ExportParameters(includePrivateParameters: false).Q;
            var (x, y) = (Base64Url.EncodeToString(point.X), Base64Url.EncodeToString(point.Y));
            var jwk = Encoding.ASCII.GetBytes($$"""{"crv":"P-256","kty":"EC","x":"{{x}}","y":"{{y}}"}""");
            return key.KeySize == 256 ? Base64Url.EncodeToString(SHA256.HashData(jwk)) : null;
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            return null;
        }
    }

    /// <summary>An exact route for a token belongs to another ACME client, such as cert-manager.</summary>
    public bool Covers(Exchange exchange) =>
        exchange.Match?.Kind != PathKind.Exact
        && RouteClassifier.IsAcmeChallenge(exchange.Path.Text)
        && _hosts.Contains(exchange.HostName.ToString());

    public async Task<int> AnswerAsync(HttpResponse response, Exchange exchange)
    {
        var token = exchange.Path.Text[(exchange.Path.Text.LastIndexOf('/') + 1)..];
        response.ContentType = "text/plain";
        await response.WriteAsync($"{token}.{thumbprint}", response.HttpContext.RequestAborted);
        return StatusCodes.Status200OK;
    }
}
