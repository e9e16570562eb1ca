using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.Api.Models.Certificates.V1beta1;
using Trireme.Api.Models.Meta.V1;

namespace Trireme.TestKit;

/// <summary>Makes CAs and PodCertificateRequests, and answers the requests.</summary>
public static class TestSigner
{
    public const string Name = "example.com/test";

    public static string NewCaPem()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=ca", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        using var ca = request.CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(100));
        return ca.ExportCertificatePem() + "\n";
    }

    public static PodCertificateRequest NewRequest()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new()
        {
            Metadata = new() { Namespace = "default", Name = "request" },
            Spec = new()
            {
                SignerName = Name,
                PodName = "web",
                PodUID = "1",
                ServiceAccountName = "default",
                ServiceAccountUID = "2",
                NodeName = "a",
                NodeUID = "3",
                StubPKCS10Request = new CertificateRequest("", key, HashAlgorithmName.SHA256).CreateSigningRequest(),
            },
        };
    }

    /// <summary>A certificate that is due for refresh after 30 minutes.</summary>
    public static PodCertificateRequestStatus Issue(PodCertificateRequest request, DateTimeOffset now, int minutes = 60)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var name = new X500DistinguishedName("CN=test");
        var stub = CertificateRequest.LoadSigningRequest(
            request.Spec!.StubPKCS10Request!,
            HashAlgorithmName.SHA256,
            CertificateRequestLoadOptions.SkipSignatureValidation
        );
        using var leaf = new CertificateRequest(name, stub.PublicKey, HashAlgorithmName.SHA256).Create(
            name,
            X509SignatureGenerator.CreateForECDsa(key),
            now,
            now.AddMinutes(minutes),
            [1]
        );
        return new()
        {
            Conditions = [Condition("Issued")],
            CertificateChain = leaf.ExportCertificatePem() + "\n",
            NotBefore = now,
            BeginRefreshAt = now.AddMinutes(30),
            NotAfter = now.AddMinutes(minutes),
        };
    }

    public static Condition Condition(string type) =>
        new()
        {
            Type = type,
            Status = "True",
            Reason = "Test",
            LastTransitionTime = DateTimeOffset.UnixEpoch,
        };
}
