using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Client;

namespace Trireme.Ingress.Tests;

internal static class AcmeFixtures
{
    /// <summary>A Secret as Trireme stores it, with a certificate for 90 days.</summary>
    public static Secret Certificate(NamespacedName name, string[] hosts, DateTimeOffset issued, Uri server)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var (request, names) = (
            new CertificateRequest("CN=seeded", key, HashAlgorithmName.SHA256),
            new SubjectAlternativeNameBuilder()
        );
        Array.ForEach(hosts, names.AddDnsName);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(issued, issued.AddDays(90));
        var pem = Encoding.ASCII.GetBytes(certificate.ExportCertificatePem());
        return new()
        {
            Metadata = new()
            {
                Namespace = name.Namespace,
                Name = name.Name,
                Annotations = new()
                {
                    [AcmeSecrets.DigestAnnotation] = AcmeSecrets.DigestOf(pem),
                    [AcmeSecrets.ServerAnnotation] = $"{server}",
                },
            },
            Type = AcmeSecrets.CertificateType,
            Data = new() { ["tls.crt"] = pem, ["tls.key"] = Encoding.ASCII.GetBytes(key.ExportPkcs8PrivateKeyPem()) },
        };
    }

    /// <summary>The account's Secret as release 0.4.0 writes it, with orders that succeeded, the oldest first.</summary>
    public static Secret Account(Uri server, IEnumerable<(string Space, string[] Hosts, DateTimeOffset Time)> orders)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var log = orders.Select(order => new
        {
            time = order.Time,
            server = Digest($"{server}"),
            @namespace = order.Space,
            hosts = order.Hosts.Select(Digest),
            state = "Issued",
            attempt = 1,
        });
        return new()
        {
            Metadata = new() { Namespace = "kube-system", Name = AcmeSecrets.Account },
            Data = new()
            {
                [AcmeSecrets.AccountKey] = Encoding.ASCII.GetBytes(key.ExportECPrivateKeyPem()),
                ["orders.json"] = JsonSerializer.SerializeToUtf8Bytes(log),
            },
        };
    }

    private static string Digest(string text) =>
        Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 9);
}
