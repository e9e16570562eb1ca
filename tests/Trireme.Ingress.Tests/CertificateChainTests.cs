using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Trireme.Ingress.Tests;

public sealed class CertificateChainTests(ServingRig rig) : IClassFixture<ServingRig>
{
    private static readonly DateTimeOffset s_now = DateTimeOffset.UtcNow;

    // A test cannot add a root to those of its process. So the cross-signed one takes the name of a root that the
    // machine has, and names are what a server goes by when it builds a chain.
    [Fact]
    public async Task A_cross_signed_root_is_sent_although_the_machine_trusts_that_root_itself()
    {
        using var roots = new X509Store(StoreName.Root, StoreLocation.LocalMachine, OpenFlags.ReadOnly);
        var trusted = roots.Certificates.First(root =>
            root.PublicKey.Oid.FriendlyName == "RSA" && root.NotAfter > s_now.UtcDateTime.AddDays(2)
        );
        using var key = RSA.Create(2048);
        var cross = Issue(trusted.SubjectName, new("CN=older root"), key);
        var middle = Issue(new("CN=middle"), trusted.SubjectName, key);
        var leaf = Issue(new("CN=site"), middle.SubjectName, key);
        var site = await Site.CreateAsync(rig, tls: true);
        await rig.DeleteAsync("Secret", site.Namespace, "tls");
        await site.SecretAsync(
            "tls",
            ("tls.crt", new X509Certificate2Collection(new[] { leaf, middle, cross }).ExportCertificatePems()),
            ("tls.key", key.ExportPkcs8PrivateKeyPem())
        );
        await site.ApplyAsync("i", "/");
        await Rig.BecomesAsync("site", () => site.Secure.HandshakeAsync(site.Host));

        Assert.Equal([middle.Subject, cross.Subject], await IssuersSentAsync(site));
    }

    private static X509Certificate2 Issue(X500DistinguishedName subject, X500DistinguishedName issuer, RSA key)
    {
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(subject.Name != "CN=site", false, 0, true));
        var signer = X509SignatureGenerator.CreateForRSA(key, RSASignaturePadding.Pkcs1);
        return request.Create(issuer, signer, s_now.AddHours(-1), s_now.AddHours(1), RandomNumberGenerator.GetBytes(8));
    }

    private static async Task<List<string>> IssuersSentAsync(Site site)
    {
        List<string> sent = [];
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, site.Secure.Port, Rig.Token);
        await using var tls = new SslStream(client.GetStream());
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = site.Host,
            AllowTlsResume = false,
            RemoteCertificateValidationCallback = (_, leaf, chain, _) =>
            {
                sent.AddRange(chain!.ChainPolicy.ExtraStore.Select(one => one.Subject).Except([leaf!.Subject]));
                return true;
            },
        };
        await tls.AuthenticateAsClientAsync(options, Rig.Token);
        return sent;
    }
}
