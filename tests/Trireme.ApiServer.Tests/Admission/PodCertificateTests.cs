using System.Security.Cryptography;
using System.Text;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Certificates.V1beta1;
using Trireme.Api.Schema;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Registry;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Admission;

public sealed class PodCertificateTests
{
    private const string Requests = "/apis/certificates.k8s.io/v1beta1/namespaces/default/podcertificaterequests";
    private const string Pods = "/api/v1/namespaces/default/pods";
    private const string Certificate = "podCertificate: {signerName: a.io/b, keyType: ED25519, keyPath: k}";
    private const FeatureGates Gates =
        FeatureGates.PodCertificates | FeatureGates.TrustBundles | FeatureGates.TrustBundleProjection;

    [Fact]
    public async Task A_request_proves_possession_of_a_supported_key()
    {
        await using var api = await StartAsync();
        using var rsa = RSA.Create(3072);
        await RefusedAsync(spec => spec.StubPKCS10Request![^1] ^= 1, "invalid signature");
        await RefusedAsync(spec => spec.StubPKCS10Request = [1], "valid PKCS#10");
        await RefusedAsync(spec => spec.PkixPublicKey = [1], "exactly one of");
        await RefusedAsync(spec => spec.MaxExpirationSeconds = 60, "must be in the range");
        await RefusedAsync(spec => Prove(spec, "another pod"u8), "proof-of-possession");
        (await CreateAsync(api, spec => Prove(spec, "1"u8))).Demand(201);

        async Task RefusedAsync(Action<PodCertificateRequestSpec> change, string why) =>
            AssertInvalid(await CreateAsync(api, change), why);

        void Prove(PodCertificateRequestSpec spec, ReadOnlySpan<byte> uid)
        {
            (spec.StubPKCS10Request, spec.PkixPublicKey) = (null, rsa.ExportSubjectPublicKeyInfo());
            spec.ProofOfPossession = rsa.SignData(uid, HashAlgorithmName.SHA256, RSASignaturePadding.Pss);
        }
    }

    [Theory]
    [InlineData("v1beta1")]
    [InlineData("v1")]
    public async Task Only_the_signer_answers_once_and_with_a_matching_certificate(string version)
    {
        await using var api = await StartAsync();
        var (request, now) = (TestSigner.NewRequest(), TimeProvider.System.GetUtcNow());
        (await api.PostAsync(Requests, Encoding.UTF8.GetString(ModelJson.ToUtf8(request)))).Demand(201);
        AssertInvalid(await AnswerAsync(TestSigner.Issue(TestSigner.NewRequest(), now)), "requested public key");
        AssertInvalid(await AnswerAsync(TestSigner.Issue(request, now.AddHours(1))), "within 5 minutes");
        AssertInvalid(await AnswerAsync(TestSigner.Issue(request, now, minutes: 50)), ">= 1 hour");
        AssertInvalid(await AnswerAsync(TestSigner.Issue(request, now, minutes: 1441)), "(86400)");
        AssertInvalid(await AnswerAsync(new() { Conditions = [TestSigner.Condition("Issued")] }), "at least one");
        AssertInvalid(await AnswerAsync(new() { CertificateChain = "x" }), "unless transitioning");

        api.Allows = _ => false;
        (await AnswerAsync(TestSigner.Issue(request, now))).Demand(403);
        api.Allows = asked => asked is { Verb: "sign", Name: TestSigner.Name };
        (await AnswerAsync(TestSigner.Issue(request, now))).Demand(200);
        AssertInvalid(await AnswerAsync(TestSigner.Issue(request, now)), "immutable after");

        Task<Answer> AnswerAsync(PodCertificateRequestStatus status) =>
            api.MergeAsync(
                Requests.Replace("v1beta1", version, StringComparison.Ordinal) + "/request/status",
                $$"""{"status":{{Encoding.UTF8.GetString(ModelJson.ToUtf8(status))}}}"""
            );
    }

    [Fact]
    public async Task A_node_requests_only_for_its_own_pods_and_their_service_accounts()
    {
        await using var api = await StartAsync();
        const string Accounts = "/api/v1/namespaces/default/serviceaccounts";
        var a = Uid(await api.MakeAsync("/api/v1/nodes", "metadata: {name: a}"));
        var b = Uid(await api.MakeAsync("/api/v1/nodes", "metadata: {name: b}"));
        var admin = Uid(await api.MakeAsync(Accounts, "metadata: {name: admin}"));
        var account = Uid(await api.GetAsync(Accounts + "/default"));
        var pod = Uid(await api.MakeAsync(Pods, Pod("web", Certificate)));

        (await AsNodeAsync("b", _ => { })).Demand(403);
        (await AsNodeAsync("b", spec => (spec.NodeName, spec.NodeUID) = ("b", b))).Demand(403);
        (await AsNodeAsync("a", spec => spec.PodUID = "old")).Demand(403);
        (await AsNodeAsync("a", spec => (spec.ServiceAccountName, spec.ServiceAccountUID) = ("admin", admin))).Demand(
            403
        );
        (await AsNodeAsync("a", _ => { })).Demand(201);

        static string Uid(Answer answer) => answer.Demand().Text("metadata.uid");

        Task<Answer> AsNodeAsync(string node, Action<PodCertificateRequestSpec> change)
        {
            api.User = new("system:node:" + node, UserInfo.NodesGroup);
            return CreateAsync(api, spec =>
            {
                (spec.NodeUID, spec.PodUID, spec.ServiceAccountUID) = (a, pod, account);
                change(spec);
            });
        }
    }

    [Fact]
    public async Task Sources_are_validated_with_the_gates_and_stay_only_in_old_pods_without_them()
    {
        await using var on = await StartAsync();
        AssertInvalid(await on.MakeAsync(Pods, Pod("x", "clusterTrustBundle: {name: a, path: ../x}")), "'..'");
        AssertInvalid(await on.MakeAsync(Pods, Pod("x", "clusterTrustBundle: {path: x}")), "either name or");
        AssertInvalid(await on.MakeAsync(Pods, Pod("x", "podCertificate: {keyPath: k}")), "keyType");
        AssertInvalid(await on.MakeAsync(Pods, Pod("x", $"{Certificate}}}, {{{Certificate}")), "duplicate paths");
        (await on.MakeAsync(Pods, Pod("old", Certificate))).Demand(201);

        await using var off = new RegistryHarness(on.Store);
        (await off.GetAsync(Requests)).Demand(404);
        Assert.True(HasSource(await off.MergeAsync(Pods + "/old", """{"metadata":{"labels":{"a":"b"}}}""")));
        Assert.False(HasSource(await off.MakeAsync(Pods, Pod("new", Certificate))));

        static bool HasSource(Answer pod) => pod.Demand().Text("spec").Contains("ED25519", StringComparison.Ordinal);
    }

    private static Task<RegistryHarness> StartAsync() =>
        new RegistryHarness(
            options: new() { FeatureGates = Gates, OptionalResources = BuiltInResources.SwitchedOn([], Gates) }
        ).WithNamespaceAsync();

    private static Task<Answer> CreateAsync(RegistryHarness api, Action<PodCertificateRequestSpec> change)
    {
        var request = TestSigner.NewRequest();
        change(request.Spec!);
        return api.PostAsync(Requests, Encoding.UTF8.GetString(ModelJson.ToUtf8(request)));
    }

    private static void AssertInvalid(Answer answer, string why) =>
        Assert.Contains(why, answer.Demand(422).Message, StringComparison.Ordinal);

    private static string Pod(string name, string source) =>
        $$"""
            metadata: {name: {{name}} }
            spec:
              nodeName: a
              containers: [{name: c, image: i}]
              volumes: [{name: v, projected: {sources: [{ {{source}} }]} }]
            """;
}
