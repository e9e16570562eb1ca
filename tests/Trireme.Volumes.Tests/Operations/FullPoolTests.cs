using Trireme.Ceph;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Operations;

/// <summary>Runs alone, because it blocks all writes.</summary>
[Collection(nameof(HealthReporterTests))]
public sealed class FullPoolTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_first_deletion_in_a_pool_works_when_it_is_full()
    {
        var cluster = await TestCeph.GetAsync();
        using var ceph = new CephClient(new(cluster.ConfigFile, "client.admin", cluster.AdminKeyring));
        var images = new RbdImages(ceph);
        var name = TestCeph.UniqueName("full");

        // A new pool has no trash index.
        await cluster.RunAsync("rados", "-p", TestCeph.Pool, "put", "rbd_trash", "/dev/null");
        await cluster.RunAsync("rados", "-p", TestCeph.Pool, "rm", "rbd_trash");
        await images.CreateAsync(name, 4 << 20, null, Token);
        await cluster.RunAsync("rbd", "bench", $"{TestCeph.Pool}/{name}", "--io-type=write", "--io-total=1M");

        try
        {
            await SetFullAsync(true);
            await images.DeleteAsync(name, Token);
            Assert.DoesNotContain(name, await cluster.RunAsync("rbd", "ls", TestCeph.Pool), StringComparison.Ordinal);
        }
        finally
        {
            await SetFullAsync(false);
        }

        async Task SetFullAsync(bool isFull)
        {
            // An OSD raises a limit that is below an earlier one.
            foreach (var limit in (string[])["nearfull", "backfillfull", "full"])
            {
                await ceph.RunAsync(new($"osd set-{limit}-ratio") { ["ratio"] = isFull ? 0.00001 : 0.95 }, Token);
            }

            await Eventually.HoldsAsync(
                async () =>
                    (await ceph.QueryAsync(new("health"), Token))
                        .GetProperty("checks")
                        .TryGetProperty("POOL_FULL", out _) == isFull,
                "the new limit applies"
            );
        }
    }
}
