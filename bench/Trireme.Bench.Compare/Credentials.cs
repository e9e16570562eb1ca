using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Trireme.Bench.Compare;

/// <summary>Writes a CA, one certificate for all servers and clients, a signing key and a kubeconfig.</summary>
internal static class Credentials
{
    public static void Write(string folder)
    {
        var now = TimeProvider.System.GetUtcNow();
        using var caKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var caRequest = new CertificateRequest("CN=bench-ca", caKey, HashAlgorithmName.SHA256);
        caRequest.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        using var ca = caRequest.CreateSelfSigned(now.AddHours(-1), now.AddDays(2));

        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=bench, O=system:masters", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.Create(ca, now.AddHours(-1), now.AddDays(1), [1]);

        Save("ca.crt", ca.ExportCertificatePem());
        Save("tls.crt", certificate.ExportCertificatePem());
        Save("tls.key", key.ExportECPrivateKeyPem());
        Save("tls.pub", key.ExportSubjectPublicKeyInfoPem());
        Save(
            "kubeconfig",
            $$"""
            apiVersion: v1
            kind: Config
            current-context: bench
            contexts: [{name: bench, context: {cluster: bench, user: bench} }]
            clusters:
            - name: bench
              cluster:
                server: https://127.0.0.1:6443
                certificate-authority: {{folder}}/ca.crt
            users:
            - name: bench
              user:
                client-certificate: {{folder}}/tls.crt
                client-key: {{folder}}/tls.key
            """
        );

        void Save(string name, string text) => File.WriteAllText(Path.Combine(folder, name), text + "\n");
    }
}
