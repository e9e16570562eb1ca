using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Trireme.EndToEnd;

/// <summary>What a test needs for a Gateway.</summary>
internal static class Gateways
{
    private static readonly (string Kind, string Plural)[] s_kinds = [("GatewayClass", "gatewayclasses"), ("Gateway", "gateways"), ("HTTPRoute", "httproutes")];

    /// <summary>Gateway API's kinds, without their schemas.</summary>
    public static string Definitions => string.Concat(s_kinds.Select(k => $$"""
        ---
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata: {name: {{k.Plural}}.gateway.networking.k8s.io, annotations: {api-approved.kubernetes.io: 'unapproved, for tests'} }
        spec:
          group: gateway.networking.k8s.io
          scope: {{(k.Kind == "GatewayClass" ? "Cluster" : "Namespaced")}}
          names: {kind: {{k.Kind}}, plural: {{k.Plural}} }
          versions: [{name: v1, served: true, storage: true, subresources: {status: {} }, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true} } }]

        """));

    public static X509Certificate2 Certificate(string host)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new CertificateRequest("CN=" + host, key, HashAlgorithmName.SHA256).CreateSelfSigned(DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow.AddHours(1));
    }

    public static string Secret(string name, X509Certificate2 certificate)
    {
        using var key = certificate.GetECDsaPrivateKey()!;
        return $$"""{apiVersion: v1, kind: Secret, metadata: {name: {{name}} }, data: {tls.crt: {{Base64(certificate.ExportCertificatePem())}}, tls.key: {{Base64(key.ExportPkcs8PrivateKeyPem())}} } }""";

        static string Base64(string text) => Convert.ToBase64String(Encoding.ASCII.GetBytes(text));
    }

    /// <summary>Leaves the lab as one that never had a Gateway.</summary>
    public static async Task RemoveAsync(LabFixture lab)
    {
        await lab.AskAsync(["delete", "--ignore-not-found", "-f", "-"], Definitions);
        await LabFixture.EventuallyAsync("their Services are gone", TimeSpan.FromMinutes(2), async () =>
            await lab.AskAsync(["get", "services", "-A", "-l", "trireme.dev/ingress", "-o", "name"]) is var left && left.Trim().Length == 0 ? (true, "") : (false, left));
        await lab.AskAsync(["-n", "kube-system", "delete", "lease/trireme-ingress", "--ignore-not-found"]);
    }
}
