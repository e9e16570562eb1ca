using System.Security.Cryptography;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Upgrades;
using Trireme.TestKit.Client;
using static Trireme.Cluster.Tests.Upgrades.TestPrograms;

namespace Trireme.Cluster.Tests.Upgrades;

public sealed class ReleaseTrustTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task While_a_key_is_trusted_a_binary_alone_can_only_resume_or_roll_back()
    {
        await using var api = new TestApi();
        var order = new UpgradeOrder
        {
            Id = "1",
            Program = Program(31),
            Former = Program(30),
        };
        await new UpgradeOrders(api).TryWriteAsync(new(null, null), order, Token);
        using var pair = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var key = ReleaseKey.Parse(pair.ExportSubjectPublicKeyInfoPem(), "key");
        var trust = new ReleaseTrust(api);

        await trust.AddAsync(key, Token);
        await trust.AddAsync(key, Token);

        Assert.Equal(key.Pem, Assert.Single(await trust.ReadAsync(Token)).Pem);
        Assert.True(await trust.CheckBinaryAsync(Program(30).Hash, Token));
        Assert.True(await trust.CheckBinaryAsync(Program(31).Hash, Token));
        await Assert.ThrowsAsync<PhaseException>(() => trust.CheckBinaryAsync(Program(32).Hash, Token));

        await trust.RemoveAsync(key.Fingerprint, Token);
        Assert.False(await trust.CheckBinaryAsync(Program(32).Hash, Token));
    }

    [Fact]
    public async Task A_damaged_key_blocks_upgrades()
    {
        await using var api = new TestApi();
        api.Seed(
            new ConfigMap
            {
                Metadata = new() { Namespace = "kube-system", Name = ReleaseTrust.Name },
                Data = new() { ["key"] = "" },
            }
        );

        await Assert.ThrowsAsync<PhaseException>(() => new ReleaseTrust(api).CheckBinaryAsync(Program(32).Hash, Token));
    }
}
