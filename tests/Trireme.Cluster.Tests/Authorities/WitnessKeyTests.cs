using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Pki;
using Trireme.Primitives;
using Trireme.Storage;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Authorities;

public sealed class WitnessKeyTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_witness_gets_the_key_of_the_stores_authority_and_nobody_else_can_read_it()
    {
        using var temporary = new TempDirectory();
        var pki = new PkiDirectory(temporary.Path, TimeProvider.System, NullLogger.Instance);
        pki.EnsureAuthorities();
        using var authority = pki.LoadAuthority(PkiDirectory.EtcdCa);
        var id = CertificateInspection.PublicKeyHash(authority.Certificate);
        var plan = new AuthorityPlan(3, PkiDirectory.Authorities.Keys.ToDictionary(name => name, _ => AuthorityTrust.Of([new TrustedAuthority(id, authority.Pem.CertificatePem)])));
        await using var store = new InMemoryStore();
        var channel = new WitnessChannel(RolloutTopic.Rotation, "witness", store, TimeProvider.System);
        using var witness = new WitnessKey("witness", store);

        // A witness that joins later finds the current plan.
        await WitnessKey.DeliverAsync(store, plan, [], pki, Token);
        Assert.Equal(3, AuthorityRecord.Parse((await channel.ReadAsync(Token)).Text!).Revision);
        Assert.Equal(["witness"], await DeliverAsync());
        await Assert.ThrowsAsync<ConfigurationException>(() => witness.GetAsync(id, Token));
        await DeliverAsync();
        Assert.Equal(authority.Pem.PrivateKeyPem, await witness.GetAsync(id, Token));

        // After a restart it has another key, and must ask again.
        using var restarted = new WitnessKey("witness", store);
        await Assert.ThrowsAsync<ConfigurationException>(() => restarted.GetAsync(id, Token));
        await DeliverAsync();
        Assert.Equal(authority.Pem.PrivateKeyPem, await restarted.GetAsync(id, Token));

        await channel.ReportAsync("3", Token);
        Assert.Empty(await DeliverAsync());
        Assert.Empty((await store.ListAsync(new ListRequest("trireme/authorities/keys/"), Token)).Entries);

        Task<IReadOnlyList<string>> DeliverAsync() => WitnessKey.DeliverAsync(store, plan, ["witness"], pki, Token);
    }
}
