using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Pipeline;

public sealed class ServingChainTests
{
    private static readonly DateTimeOffset s_now = DateTimeOffset.UtcNow;

    // A test cannot add a root to its process, so the cross-signed one takes the name of a root of the machine.
    [Fact]
    public async Task A_cross_signed_root_is_sent_although_the_machine_trusts_that_root_itself()
    {
        var stop = TestContext.Current.CancellationToken;
        using var roots = new X509Store(StoreName.Root, StoreLocation.LocalMachine, OpenFlags.ReadOnly);
        var trusted = roots.Certificates.First(root =>
            root.PublicKey.Oid.FriendlyName == "RSA" && root.NotAfter > s_now.UtcDateTime.AddDays(2)
        );
        using var key = RSA.Create(2048);
        using var cross = Issue(trusted.SubjectName, new("CN=older root"), key);
        using var middle = Issue(new("CN=middle"), trusted.SubjectName, key);
        using var leaf = Issue(new("CN=api"), middle.SubjectName, key);
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        var pems = new[] { leaf, middle, cross }.Select(certificate => certificate.ExportCertificatePem());
        await File.WriteAllLinesAsync(harness.PathOf("serving.crt"), pems, stop);
        await File.WriteAllTextAsync(harness.PathOf("serving.key"), key.ExportPkcs8PrivateKeyPem(), stop);
        var host = await harness.StartAsync(store);

        List<string> sent = [];
        using var handler = new SocketsHttpHandler();
        handler.SslOptions.RemoteCertificateValidationCallback = (_, _, chain, _) =>
        {
            sent.AddRange(chain!.ChainPolicy.ExtraStore.Select(certificate => certificate.Subject));
            return true;
        };
        using var client = new HttpClient(handler);
        using var response = await client.GetAsync(new Uri($"https://127.0.0.1:{host.Port}/version"), stop);

        Assert.Equal([middle.Subject, cross.Subject], sent.Except([leaf.Subject]));
    }

    private static X509Certificate2 Issue(X500DistinguishedName subject, X500DistinguishedName issuer, RSA key)
    {
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(subject.Name != "CN=api", false, 0, true));
        var signer = X509SignatureGenerator.CreateForRSA(key, RSASignaturePadding.Pkcs1);
        return request.Create(issuer, signer, s_now.AddHours(-1), s_now.AddHours(1), RandomNumberGenerator.GetBytes(8));
    }
}
