using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Rbac.V1;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Pki;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Joining;

public sealed class AuthorityUploadTests : IAsyncDisposable
{
    private readonly TempDirectory _temporary = new();
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 6, 1, 0, 0, 0, TimeSpan.Zero));
    private readonly TestApi _client;
    private readonly MachineDirectory _first;

    public AuthorityUploadTests()
    {
        _client = new TestApi(_time);
        _first = new MachineDirectory(_temporary["first"]);
        new PkiDirectory(_first.Pki, _time, NullLogger.Instance).EnsureAuthorities();
    }

    private Secret Uploaded => _client.Peek<Secret>(JoinMaterial.System, JoinMaterial.CertificatesName)!;

    [Fact]
    public async Task The_uploaded_authorities_belong_to_a_token_that_ends_after_two_hours()
    {
        var token = await UploadAsync(CertificateKey.Create());
        var owner = Assert.Single(Uploaded.Metadata.OwnerReferences!);
        var secret = _client.Peek<Secret>(JoinMaterial.System, token.SecretName)!;
        Assert.Equal(("Secret", token.SecretName, secret.Metadata.Uid), (owner.Kind, owner.Name, owner.Uid));
        Assert.Equal("2026-06-01T02:00:00Z", Encoding.UTF8.GetString(secret.Data!["expiration"]));
    }

    [Fact]
    public async Task A_key_of_an_earlier_upload_opens_nothing_any_more()
    {
        var old = CertificateKey.Create();
        await UploadAsync(old);
        var key = CertificateKey.Create();
        await UploadAsync(key);

        var joiner = new MachineDirectory(_temporary["joiner"]);
        Assert.Throws<PhaseException>(() => JoinMaterial.SaveCertificates(Uploaded, old, joiner));
        JoinMaterial.SaveCertificates(Uploaded, key, joiner);
        Assert.Equal(File.ReadAllText(Path.Combine(_first.Pki, "ca.key")), File.ReadAllText(Path.Combine(joiner.Pki, "ca.key")));
    }

    [Fact]
    public async Task A_server_that_joins_decides_as_the_others_do_unless_it_was_told_otherwise_and_a_witness_gets_nothing_of_it()
    {
        var (server, witness, key) = (new MachineDirectory(_temporary["server"] + "/"), new MachineDirectory(_temporary["witness"]), CertificateKey.Create());
        Array.ForEach([_first.AuthorizationConfig, _first.TokenWebhook, _first.AuditPolicy], file => PrivateFile.Write(file, "of the first"));
        PrivateFile.Write(server.AuditPolicy, "its own");
        await UploadAsync(key);

        JoinMaterial.SaveCertificates(Uploaded, key, server);
        JoinMaterial.SaveCertificates(Uploaded, key, witness, MachineRole.Witness);

        Assert.Equal(["of the first", "of the first", "its own"], new[] { server.AuthorizationConfig, server.TokenWebhook, server.AuditPolicy }.Select(File.ReadAllText));
        Assert.Empty(witness.ApiServerSettings());
        Assert.Throws<PhaseException>(() => server.Within("webhooks/../../first/admin.conf"));
    }

    [Fact]
    public async Task Tokens_of_workers_do_not_read_them()
    {
        await UploadAsync(CertificateKey.Create());
        var binding = _client.Peek<RoleBinding>(JoinMaterial.System, "trireme:join-certs")!;
        Assert.Equal([BootstrapToken.ServerGroup], binding.Subjects!.Select(s => s.Name));

        var worker = BootstrapToken.Create();
        await new TokenStore(_client).AddAsync(worker, null, "", TestContext.Current.CancellationToken);
        var groups = Encoding.UTF8.GetString(_client.Peek<Secret>(JoinMaterial.System, worker.SecretName)!.Data!["auth-extra-groups"]);
        Assert.Equal(BootstrapToken.Group, groups);
    }

    [Fact]
    public async Task An_upload_of_an_earlier_version_goes_and_one_that_ends_by_itself_stays()
    {
        var stop = TestContext.Current.CancellationToken;
        _client.Seed(JoinMaterial.Certificates(_first, CertificateKey.Create()));
        Assert.True(await AuthorityUpload.WithdrawEndlessAsync(_client, stop));
        Assert.Null(_client.Peek<Secret>(JoinMaterial.System, JoinMaterial.CertificatesName));

        await UploadAsync(CertificateKey.Create());
        Assert.False(await AuthorityUpload.WithdrawEndlessAsync(_client, stop));
        Assert.NotNull(Uploaded);
    }

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        _temporary.Dispose();
    }

    private Task<BootstrapToken> UploadAsync(CertificateKey key) => new AuthorityUpload(_client, _first, _time).RunAsync(key, TestContext.Current.CancellationToken);
}
