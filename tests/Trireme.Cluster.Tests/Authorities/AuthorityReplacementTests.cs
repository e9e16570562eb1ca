using System.Buffers.Text;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Supervision.Certificates;
using Trireme.Cluster.Turns;
using Trireme.Primitives;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Authorities;

public sealed class AuthorityReplacementTests : IAsyncDisposable
{
    private readonly TestApi _api = new();
    private readonly TempDirectory _temporary = new();
    private readonly NoReloadDelay _time = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        _temporary.Dispose();
    }

    [Fact]
    public async Task Two_servers_come_to_the_same_new_authority_and_everything_is_issued_by_it()
    {
        var (first, second) = (Server("server-1", "10.0.0.1"), Server("server-2", "10.0.0.2"));
        foreach (var file in Directory.EnumerateFiles(first.Pki.Root, "*", SearchOption.AllDirectories))
        {
            PrivateFile.Write(second.Pki.PathOf(Path.GetRelativePath(first.Pki.Root, file)), File.ReadAllText(file));
        }

        first.Pki.EnsureLeaves(ServerCertificates.Of(first.Config));
        second.Pki.EnsureLeaves(ServerCertificates.Of(second.Config));
        var former = CertificateInspection.PublicKeyHash(first.Pki.PathOf("ca.crt"));
        var (authority, recovery) = (File.ReadAllText(first.Pki.PathOf("ca.crt")), RecoveryKey.Of(first.Pki));
        var formerTokens = TokenKeyPair.Read(first.Pki.Root).Public;
        var header = Base64Url.EncodeToString(Encoding.UTF8.GetBytes($$"""{"kid":"{{TokenKeyId.OfPem(formerTokens)}}"}"""));
        _api.Seed(new Secret
        {
            Metadata = new ObjectMeta { Namespace = "default", Name = "robot", Annotations = new() { ["kubernetes.io/service-account.name"] = "robot" } },
            Type = "kubernetes.io/service-account-token",
            Data = new() { ["token"] = Encoding.UTF8.GetBytes($"{header}.e30.x") },
        });
        var replacement = new AuthorityReplacement(_api, first.Pki, null, _time);
        await replacement.BeginAsync([PkiDirectory.ClusterCa, PkiDirectory.FrontProxyCa], keepsFormer: true, Token);
        var conductor = new RolloutConductor("server-1", _api, new NotedEvents(), _time, NullLogger.Instance)
        {
            ListMembersAsync = _ => Task.FromResult<IReadOnlyList<EtcdMember>>([]),
            IsApiReady = _ => true,
            OpenGate = () => null,
            Pki = first.Pki,
        };

        await conductor.StepAsync(Token); // both are trusted
        await FollowAsync(first);
        await conductor.StepAsync(Token);
        Assert.Equal((1, "server-2"), ((await replacement.StatusAsync(Token))!.Value.Plan.Revision, (await replacement.StatusAsync(Token))!.Value.Awaited.Single()));
        Assert.Equal(former, CertificateInspection.PublicKeyHash(first.Pki.PathOf("ca.crt")));

        await FollowAsync(second);
        Assert.Equal(formerTokens, TokenKeyPair.Read(second.Pki.Root).Public);
        var verifying = File.ReadAllText(second.Pki.PathOf(TokenKeyPair.PublicFile));
        await conductor.StepAsync(Token); // the new one signs
        Assert.Contains("token", _api.Peek<Secret>("default", "robot")!.Data!);
        await FollowAsync(first);
        await FollowAsync(second);
        var made = CertificateInspection.PublicKeyHash(first.Pki.PathOf("ca.crt"));
        Assert.NotEqual(former, made);
        Assert.Equal(made, CertificateInspection.PublicKeyHash(second.Pki.PathOf("ca.crt")));
        Assert.Equal(2, CertificateInventory.Read(second.Directory, second.Config, _time.GetUtcNow()).Entries.Count(e => e.Name == PkiDirectory.ClusterCa));
        Assert.Empty(second.Pki.EnsureLeaves(ServerCertificates.Of(second.Config)));
        Assert.True(IsTrustedBy(authority, second.Pki.PathOf("apiserver.crt")), "Who knows only the former authority finds the way to it");
        Assert.False(IsTrustedBy(authority, second.Pki.PathOf("scheduler.crt")));
        Assert.Equal(recovery.Id, RecoveryKey.Of(second.Pki).For(recovery.Id).Id);
        Assert.NotEqual(recovery.Id, RecoveryKey.Of(second.Pki).Id);

        // The key of tokens was trusted before it signed, and Secrets are left to be filled by it.
        var tokens = TokenKeyPair.Read(second.Pki.Root).Public;
        Assert.Equal((formerTokens + tokens, tokens), (verifying, TokenKeyPair.Read(first.Pki.Root).Public));
        await conductor.StepAsync(Token);
        Assert.Empty(_api.Peek<Secret>("default", "robot")!.Data ?? []);

        await Assert.ThrowsAsync<PhaseException>(() => replacement.BeginAsync([PkiDirectory.ClusterCa], keepsFormer: true, Token));
        await replacement.DropFormerAsync(Token);
        await conductor.StepAsync(Token);
        await FollowAsync(first);
        await FollowAsync(second);
        await conductor.StepAsync(Token);
        Assert.All(CertificateInventory.Read(second.Directory, second.Config, _time.GetUtcNow()).Entries.Where(e => e.Name != "etcd/ca"), e => Assert.NotEqual("kubernetes", e.Issuer));
        Assert.Equal(tokens, File.ReadAllText(first.Pki.PathOf(TokenKeyPair.PublicFile)));
        Assert.Null(_api.Peek<Secret>("kube-system", "trireme-authorities"));
        await Assert.ThrowsAsync<PhaseException>(() => replacement.AbortAsync(Token));
    }

    private static bool IsTrustedBy(string authority, string file)
    {
        var shown = PemCertificates.Read(file, File.ReadAllText(file));
        using var chain = OfflineChain.By(OfflineChain.Trusting(PemCertificates.Read("authority", authority)));
        chain.ChainPolicy.ExtraStore.AddRange(shown);
        chain.ChainPolicy.VerificationFlags = X509VerificationFlags.IgnoreNotTimeValid;
        return chain.Build(shown[0]);
    }

    private (MachineDirectory Directory, MachineConfig Config, PkiDirectory Pki, AuthorityFollower Follower) Server(string name, string address)
    {
        var directory = new MachineDirectory(Path.Combine(_temporary.Path, name));
        var config = new MachineConfig { Name = name, AdvertiseAddress = IPAddress.Parse(address) };
        var pki = new PkiDirectory(directory.Pki, _time, NullLogger.Instance);
        if (name == "server-1")
        {
            pki.EnsureAuthorities();
            new EncryptionKeyFile(pki.PathOf(PkiDirectory.EncryptionKey)).Add(RandomNumberGenerator.GetBytes(32));
        }

        _api.Seed(new Node { Metadata = new ObjectMeta { Name = name, Annotations = new() { [MachineIdentity.IdAnnotation] = name } } });
        return (directory, config, pki, new AuthorityFollower(
            directory, () => config, new NodeChannel(RolloutTopic.Rotation, name, _api, _time), new AuthorityKeys(_api, pki).GetAsync,
            (_, _) => throw new InvalidOperationException("The store's authority is the same"), _time, NullLogger.Instance));
    }

    private async Task FollowAsync((MachineDirectory Directory, MachineConfig Config, PkiDirectory Pki, AuthorityFollower Follower) server)
    {
        var plan = (await new AuthorityRecord(_api).ReadAsync(Token))!.Value.Plan;
        Assert.True(await server.Follower.FollowAsync(plan, Token));
    }

    // The date stands still. A clock that is advanced while the follower waits for the disk can expire certificates.
    private sealed class NoReloadDelay() : FakeTimeProvider(new DateTimeOffset(2026, 6, 1, 0, 0, 0, TimeSpan.Zero))
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            dueTime == AuthorityFollower.TakeUp
                ? System.CreateTimer(callback, state, TimeSpan.Zero, period)
                : base.CreateTimer(callback, state, dueTime, period);
    }
}
