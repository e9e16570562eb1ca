using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Trireme.Api.Schema;
using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Admission;

public sealed class TrustBundleTests
{
    private const string Bundles = "/apis/certificates.k8s.io/v1beta1/clustertrustbundles";

    private static readonly string s_authority = Authority();

    [Fact]
    public async Task A_bundle_holds_authorities_and_is_written_by_who_may_attest_for_its_signer()
    {
        await using var api = new RegistryHarness(options: new() { OptionalResources = BuiltInResources.SwitchedOn(["certificates.k8s.io/v1beta1"]) });
        (string Name, string Signer, string Pem, string Why)[] wrong =
        [
            ("a", "", "", "at least one trust anchor"),
            ("a", "", s_authority + s_authority, "duplicate trust anchor (indices [0 1])"),
            ("a", "", s_authority + OutsideServer.Authority, "entry 1 does not have the CA bit set"),
            ("a", "", s_authority.Replace("CERTIFICATE", "PRIVATE KEY", StringComparison.Ordinal), "entry 0 has bad block type: PRIVATE KEY"),
            ("a", "", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----", "entry 0 does not parse as X.509"),
            ("ex.com:s:a", "", s_authority, "without signer name must not have"),
            ("a", "ex.com/s", s_authority, "must be named with prefix ex.com:s:"),
        ];
        foreach (var (name, signer, pem, why) in wrong)
        {
            Assert.Contains(why, (await MakeAsync(name, signer, pem)).Demand(422).Message, StringComparison.Ordinal);
        }

        api.Allows = asked => asked is { Verb: "attest", Resource: "signers", Name: "ex.com/*" };
        (await MakeAsync("other.com:s:a", "other.com/s", s_authority)).Demand(403);
        (await MakeAsync("ex.com:s:a", "ex.com/s", s_authority)).Demand(201);
        api.Allows = _ => false;
        (await MakeAsync("a", "", s_authority)).Demand(201);
        (await api.MergeAsync(Bundles + "/ex.com:s:a", """{"metadata":{"labels":{"live":"yes"}}}""")).Demand(403);
        (await api.MergeAsync(Bundles + "/ex.com:s:a", """{"spec":{"signerName":null}}""")).Demand(422);
        Assert.Equal(1, (await api.GetAsync(Bundles + "?fieldSelector=spec.signerName=ex.com/s")).Demand()["items"].GetArrayLength());

        await using var usual = new RegistryHarness();
        (await usual.GetAsync(Bundles)).Demand(404);

        Task<Answer> MakeAsync(string name, string signer, string pem) =>
            api.PostAsync(Bundles, $$"""{"metadata":{"name":"{{name}}"},"spec":{"signerName":"{{signer}}","trustBundle":"{{JsonEncodedText.Encode(pem)}}"} }""");
    }

    private static string Authority()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=ca", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        return certificate.ExportCertificatePem() + "\n";
    }
}
