using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Authorization.V1;
using Trireme.Api.Models.Certificates.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Controllers.CertificateSigning;

namespace Trireme.Controllers.Tests.CertificateSigning;

public sealed class CertificateSigningControllerTests : IDisposable
{
    private const string ClientSigner = "kubernetes.io/kube-apiserver-client-kubelet";
    private const string ServingSigner = "kubernetes.io/kubelet-serving";
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("trireme-csr-");
    private readonly X509Certificate2 _authority;

    public CertificateSigningControllerTests()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=kubernetes-ca", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        _authority = request.CreateSelfSigned(new DateTimeOffset(2025, 1, 1, 0, 0, 0, TimeSpan.Zero), new DateTimeOffset(2035, 1, 1, 0, 0, 0, TimeSpan.Zero));
        File.WriteAllText(Path.Combine(_directory.FullName, "ca.crt"), _authority.ExportCertificatePem());
        File.WriteAllText(Path.Combine(_directory.FullName, "ca.key"), key.ExportPkcs8PrivateKeyPem());

        var server = new CertificateRequest("CN=kube-apiserver", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName("api.example.com");
        names.AddIpAddress(IPAddress.Parse("10.0.0.30"));
        server.CertificateExtensions.Add(names.Build());
        using var serving = server.CreateSelfSigned(new DateTimeOffset(2025, 1, 1, 0, 0, 0, TimeSpan.Zero), new DateTimeOffset(2035, 1, 1, 0, 0, 0, TimeSpan.Zero));
        File.WriteAllText(Path.Combine(_directory.FullName, "apiserver.crt"), serving.ExportCertificatePem());
    }

    [Fact]
    public async Task A_node_with_a_valid_request_gets_its_client_certificate()
    {
        await using var harness = await StartAsync(allowed: true);
        harness.Api.Seed(Request("csr", ClientSigner, "system:bootstrap:abcdef", "CN=system:node:n1,O=system:nodes", "client auth"));

        await harness.UntilAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")?.Status?.Certificate is { Length: > 0 });

        using var issued = X509Certificate2.CreateFromPem(Encoding.UTF8.GetString(harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status!.Certificate!));
        Assert.Contains("CN=system:node:n1", issued.Subject, StringComparison.Ordinal);
        Assert.Equal(_authority.Subject, issued.Issuer);
        var basic = issued.Extensions.OfType<X509BasicConstraintsExtension>().Single();
        Assert.False(basic.CertificateAuthority);
    }

    [Fact]
    public async Task Whoever_may_not_ask_is_left_to_an_administrator()
    {
        await using var harness = await StartAsync(allowed: false);
        harness.Api.Seed(Request("csr", ClientSigner, "mallory", "CN=system:node:n1,O=system:nodes", "client auth"));

        await harness.StaysAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status?.Conditions is null, TimeSpan.FromSeconds(3));
    }

    [Theory]
    [InlineData("system:node:n1", "system:kube-controller-manager")]
    [InlineData("system:kube-controller-manager", "system:node:n1")]
    public async Task A_request_with_two_names_gets_no_certificate_even_if_somebody_approves_it(params string[] names)
    {
        await using var harness = await StartAsync(allowed: true);
        var request = Request("csr", ClientSigner, "system:node:n1", string.Join(',', names.Select(n => "CN=" + n)), "client auth");
        harness.Api.Seed(request);
        await harness.StaysAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status?.Conditions is null, TimeSpan.FromSeconds(3));

        Approve(harness, "csr");
        await harness.UntilAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status!.Conditions!.Exists(c => c.Type == "Failed"));
        Assert.Null(harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status!.Certificate);
    }

    [Fact]
    public async Task A_token_for_joining_gets_no_certificate_of_a_node_that_is_there()
    {
        await using var harness = await StartAsync(allowed: true);
        var node = Objects.Node("n1");
        node.Status!.NodeInfo = new() { KubeletVersion = "v1.36.3" };
        harness.Api.Seed(node);
        await harness.UntilAsync(() => harness.Informers.For<Api.Models.Core.V1.Node>().Indexer.Get(null, "n1") is not null);
        harness.Api.Seed(Request("theirs", ClientSigner, "system:bootstrap:abcdef", "CN=system:node:n1", "client auth"));
        harness.Api.Seed(Request("own", ClientSigner, "system:node:n1", "CN=system:node:n1", "client auth"));

        await harness.UntilAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "own")?.Status?.Certificate is { Length: > 0 });
        await harness.UntilAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "theirs")?.Status?.Conditions?.Exists(c => c.Type == "Denied") == true);
        Assert.Null(harness.Api.Peek<CertificateSigningRequest>(null, "theirs")!.Status!.Certificate);
    }

    [Fact]
    public async Task A_token_for_joining_gives_a_name_to_one_key_until_the_node_is_deleted()
    {
        await using var harness = await StartAsync(allowed: true);
        string? Outcome(string name)
        {
            var status = harness.Api.Peek<CertificateSigningRequest>(null, name)!.Status;
            return status?.Certificate is { Length: > 0 } ? "Issued" : status?.Conditions?.Find(c => c.Type == "Denied")?.Reason;
        }

        var thief = Request("thief", ClientSigner, "system:bootstrap:abcdef", "CN=system:node:later", "client auth");
        harness.Api.Seed(thief);
        await harness.UntilAsync(() => Outcome("thief") == "Issued");
        harness.Api.Seed(Request("later", ClientSigner, "system:bootstrap:abcdef", "CN=system:node:later", "client auth"));
        await harness.UntilAsync(() => Outcome("later") == "NameTaken");

        // Whoever was interrupted asks again with his key.
        var again = thief.Clone();
        (again.Metadata.Name, again.Metadata.Uid, again.Status) = ("again", null, null);
        harness.Api.Seed(again);
        await harness.UntilAsync(() => Outcome("again") == "Issued");

        harness.Api.Seed(Objects.Node("later"));
        await harness.UntilAsync(() => harness.Informers.For<Api.Models.Core.V1.Node>().Indexer.Get(null, "later") is not null);
        await harness.Api.DeleteAsync<Api.Models.Core.V1.Node>(null, "later", null, harness.Token);
        harness.Api.Seed(Request("successor", ClientSigner, "system:bootstrap:abcdef", "CN=system:node:later", "client auth"));
        await harness.UntilAsync(() => Outcome("successor") == "Issued", by: harness.Time.GetUtcNow().AddSeconds(1));
    }

    /// <summary>A machine that slept for a year has nothing left but the key of its certificate.</summary>
    [Theory]
    [InlineData("CN=system:node:n1,O=system:nodes", 1, true, "Issued")]
    [InlineData("CN=system:node:n1,O=system:nodes", 1, false, "NodeExists")]
    [InlineData("CN=system:node:n2,O=system:nodes", 1, true, "NodeExists")]
    [InlineData("CN=system:node:n1,O=system:nodes", -1, true, "NodeExists")] // of the machine that had the name before
    public async Task A_node_whose_certificate_has_ended_is_known_by_it(string subject, int daysAfterNode, bool sameKey, string outcome)
    {
        await using var harness = await StartAsync(allowed: true);
        var node = Objects.Node("n1");
        node.Status!.NodeInfo = new() { KubeletVersion = "v1.36.3" };
        node.Metadata.CreationTimestamp = new DateTimeOffset(2025, 2, 1, 0, 0, 0, TimeSpan.Zero);
        harness.Api.Seed(node);
        await harness.UntilAsync(() => harness.Informers.For<Api.Models.Core.V1.Node>().Indexer.Get(null, "n1") is not null);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var other = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var begin = node.Metadata.CreationTimestamp.Value.AddDays(daysAfterNode);
        using var signer = ECDsa.Create();
        signer.ImportFromPem(File.ReadAllText(Path.Combine(_directory.FullName, "ca.key")));
        using var former = new CertificateRequest(string.Join(',', subject.Split(',').Reverse()), sameKey ? key : other, HashAlgorithmName.SHA256)
            .Create(_authority.SubjectName, X509SignatureGenerator.CreateForECDsa(signer), begin, begin.AddDays(30), [1]);

        var request = Request("csr", ClientSigner, "system:bootstrap:abcdef", "CN=system:node:n1", "client auth", key: key);
        request.Metadata.Annotations = new() { ["trireme.dev/former-certificate"] = former.ExportCertificatePem() };
        harness.Api.Seed(request);

        await harness.UntilAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status is { } status
            && (status.Certificate is { Length: > 0 } ? "Issued" : status.Conditions?.Find(c => c.Type == "Denied")?.Reason) == outcome);
    }

    [Theory]
    [InlineData("n1", "10.0.0.1", true)]
    [InlineData("n1", "10.0.0.2", false)]
    [InlineData("other", "10.0.0.1", false)]
    [InlineData("n1.example.com", "10.0.0.1", false)]
    [InlineData("n1", "127.0.0.1", false)]
    [InlineData("n1", "10.96.0.1", false)]
    [InlineData("n1", "10.0.0.10", false)]
    [InlineData("n1", "10.0.0.20", false)]
    [InlineData("n1", "10.0.0.30", false)]
    public async Task A_serving_certificate_is_for_the_nodes_own_names_and_addresses(string dns, string address, bool approved)
    {
        await using var harness = await StartAsync(allowed: true);
        var node = Objects.Node("n1");

        // What a node says of itself gives it no right to the names of others: its neighbour's, an API server's, the virtual address of all.
        node.Status!.Addresses = [.. new[] { "10.0.0.1", "127.0.0.1", "10.96.0.1", "10.0.0.10", "10.0.0.20", "10.0.0.30", "other", "n1.example.com" }
            .Select(a => new Api.Models.Core.V1.NodeAddress { Type = "InternalIP", Address = a })];
        var neighbour = Objects.Node("n2");
        neighbour.Status!.Addresses = [new() { Type = "InternalIP", Address = "10.0.0.10" }];
        harness.Api.Seed(neighbour);
        harness.Api.Seed(new Api.Models.Core.V1.Endpoints
        {
            Metadata = new ObjectMeta { Namespace = "default", Name = "kubernetes" },
            Subsets = [new() { Addresses = [new() { Ip = "10.0.0.20" }] }],
        });
        await harness.UntilAsync(() => harness.Informers.For<Api.Models.Core.V1.Endpoints>().Indexer.Get("default", "kubernetes") is not null);
        harness.Api.Seed(node);
        await harness.UntilAsync(() => harness.Informers.For<Api.Models.Core.V1.Node>().Indexer.Get(null, "n1") is not null);
        harness.Api.Seed(Request("csr", ServingSigner, "system:node:n1", "CN=system:node:n1,O=system:nodes", "server auth", dns, address));

        if (approved)
        {
            await harness.UntilAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")?.Status?.Certificate is { Length: > 0 });
        }
        else
        {
            await harness.StaysAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status?.Conditions is null, TimeSpan.FromSeconds(3));
        }
    }

    [Theory]
    [InlineData("10.0.0.1", "10.0.0.3")]
    [InlineData("10.0.0.2", "10.0.0.2")]
    public async Task A_serving_request_is_approved_once_the_address_is_the_nodes_alone(string own, string neighbours)
    {
        await using var harness = await StartAsync(allowed: true);
        SetAddress("n2", neighbours);
        SetAddress("n1", own);
        await harness.UntilAsync(() => harness.Informers.For<Api.Models.Core.V1.Node>().Indexer.Count == 2);
        const string Subject = "CN=system:node:n1,O=system:nodes";
        harness.Api.Seed(Request("csr", ServingSigner, "system:node:n1", Subject, "server auth", "n1", "10.0.0.2"));
        await harness.StaysAsync(() => Status()?.Conditions is null, TimeSpan.FromSeconds(3));

        SetAddress("n1", "10.0.0.2");
        SetAddress("n2", "10.0.0.3");

        await harness.UntilAsync(() => Status()?.Certificate is { Length: > 0 });

        CertificateSigningRequestStatus? Status() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status;

        void SetAddress(string name, string address)
        {
            var node = harness.Api.Peek<Api.Models.Core.V1.Node>(null, name) ?? Objects.Node(name);
            node.Status!.Addresses = [new() { Type = "InternalIP", Address = address }];
            harness.Api.Seed(node);
        }
    }

    [Theory]
    [InlineData("kubernetes.default.svc")]
    [InlineData("vault.prod.svc.cluster.local")]
    [InlineData("localhost")]
    [InlineData("api.example.com")]
    public async Task No_node_is_called_like_the_cluster_itself(string name)
    {
        await using var harness = await StartAsync(allowed: true);
        harness.Api.Seed(Request("csr", ServingSigner, "system:node:" + name, "CN=system:node:" + name, "server auth", name, "10.0.0.1"));
        await harness.StaysAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status?.Conditions is null, TimeSpan.FromSeconds(3));
    }

    [Fact]
    public async Task A_client_certificate_is_signed_once_an_administrator_has_approved_it_and_not_before()
    {
        await using var harness = await StartAsync(allowed: true);
        harness.Api.Seed(Request("csr", "kubernetes.io/kube-apiserver-client", "alice", "CN=alice", "client auth"));
        await harness.StaysAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status?.Conditions is null, TimeSpan.FromSeconds(3));

        Approve(harness, "csr");
        await harness.UntilAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")?.Status?.Certificate is { Length: > 0 });
        using var issued = X509Certificate2.CreateFromPem(Encoding.UTF8.GetString(harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status!.Certificate!));
        Assert.Contains("CN=alice", issued.Subject, StringComparison.Ordinal);
        Assert.False(issued.Extensions.OfType<X509BasicConstraintsExtension>().Single().CertificateAuthority);
    }

    [Fact]
    public async Task A_client_certificate_is_for_nothing_but_being_a_client()
    {
        await using var harness = await StartAsync(allowed: true);
        harness.Api.Seed(Request("csr", "kubernetes.io/kube-apiserver-client", "alice", "CN=alice", "server auth"));
        Approve(harness, "csr");

        await harness.UntilAsync(() => harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status!.Conditions!.Exists(c => c is { Type: "Failed", Reason: "SignerValidationFailure" }));
        Assert.Null(harness.Api.Peek<CertificateSigningRequest>(null, "csr")!.Status!.Certificate);
    }

    public void Dispose()
    {
        _authority.Dispose();
        _directory.Delete(recursive: true);
    }

    private static void Approve(ControllerHarness harness, string name)
    {
        var request = harness.Api.Peek<CertificateSigningRequest>(null, name)!;
        request.Status = new CertificateSigningRequestStatus { Conditions = [new CertificateSigningRequestCondition { Type = "Approved", Status = "True", Reason = "ByAlice" }] };
        harness.Api.Seed(request);
    }

    private async Task<ControllerHarness> StartAsync(bool allowed)
    {
        var harness = new ControllerHarness(new ControllerManagerOptions
        {
            ClusterSigningCertFile = Path.Combine(_directory.FullName, "ca.crt"),
            ClusterSigningKeyFile = Path.Combine(_directory.FullName, "ca.key"),
            ApiServerCertFile = Path.Combine(_directory.FullName, "apiserver.crt"),
        });
        harness.Api.Allows = _ => allowed;
        harness.Add(c => new CertificateSigningController(c));
        await harness.StartAsync();
        return harness;
    }

    private static CertificateSigningRequest Request(string name, string signer, string user, string subject, string usage, string? dns = null, string? address = null, ECDsa? key = null)
    {
        using var made = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var names = new X500DistinguishedNameBuilder();
        names.AddOrganizationName("system:nodes");
        foreach (var part in subject.Split(',').Where(p => p.StartsWith("CN=", StringComparison.Ordinal)))
        {
            names.AddCommonName(part[3..]);
        }

        var request = new CertificateRequest(names.Build(), key ?? made, HashAlgorithmName.SHA256);
        if (dns is not null)
        {
            var alternative = new SubjectAlternativeNameBuilder();
            alternative.AddDnsName(dns);
            alternative.AddIpAddress(IPAddress.Parse(address!));
            request.CertificateExtensions.Add(alternative.Build());
        }

        return new CertificateSigningRequest
        {
            Metadata = new ObjectMeta { Name = name },
            Spec = new CertificateSigningRequestSpec
            {
                Request = Encoding.UTF8.GetBytes(request.CreateSigningRequestPem()),
                SignerName = signer,
                Usages = ["digital signature", usage],
                Username = user,
                Groups = ["system:nodes"],
            },
        };
    }
}
