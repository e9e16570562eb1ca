using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client.Events;
using Trireme.Cluster.Health;
using Trireme.Cluster.Members;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Volumes.Tests.Operations;

/// <summary>Runs alone, because the reporter reads every volume and sets the cluster's limits.</summary>
[CollectionDefinition(nameof(HealthReporterTests), DisableParallelization = true)]
[Collection(nameof(HealthReporterTests))]
public sealed class HealthReporterTests : IAsyncDisposable
{
    private readonly TestApi _api = new();
    private readonly FakeTimeProvider _time = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    [Fact]
    public async Task Images_are_listed_again_only_after_a_change()
    {
        var cluster = await TestCeph.GetAsync();
        using var ceph = new CephClient(new(cluster.ConfigFile, "client.admin", cluster.AdminKeyring));
        var (images, name) = (new RbdImages(ceph), TestCeph.UniqueName("listed"));
        Assert.Same(await images.ListAsync(Token), await images.ListAsync(Token));

        await cluster.RunAsync("rbd", "create", $"volumes/{name}", "--size=4M");
        Assert.Contains(name, await images.ListAsync(Token));
        await cluster.RunAsync("rbd", "trash", "mv", $"volumes/{name}");
        Assert.DoesNotContain(name, await images.ListAsync(Token));
    }

    [Fact]
    public async Task The_report_has_copies_orphans_missing_volumes_and_the_reserve()
    {
        var cluster = await TestCeph.GetAsync();
        await cluster.StartManagerAsync();
        using var ceph = new CephClient(new(cluster.ConfigFile, "client.admin", cluster.AdminKeyring));
        var orphan = TestCeph.UniqueName("orphan");
        await cluster.RunAsync("rbd", "create", $"volumes/{orphan}", "--size=4M");
        await cluster.RunAsync("rbd", "image-meta", "set", $"volumes/{orphan}", CephNames.ClaimKey, "shop/data");
        var images = await cluster.RunAsync("rbd", "ls", "volumes");
        foreach (var name in images.Split('\n').Except([orphan, ""]).Prepend("gone"))
        {
            SeedVolume(name);
        }

        await StorageRecords.UpdateAsync(_api, settings => settings, Token);
        var reporter = Reporter(ceph);
        var report = await UntilAsync(reporter, r => r.Copies == 1 && r.Orphans.Any(o => o.Handle == $"rbd/{orphan}"));
        Assert.Contains(new OrphanedVolume($"rbd/{orphan}", 4 << 20, "shop/data"), report.Orphans);
        Assert.Contains(report.Warnings, w => w.StartsWith("claim default/gone: its volume", StringComparison.Ordinal));
        Assert.Equal(0, report.CopiesCanLose);
        Assert.Empty(report.MayStop);

        SeedVolume(orphan);
        await SpaceReserve.ReleaseAsync(_api, _time.GetUtcNow().AddDays(30), Token);
        await UntilAsync(reporter, r => r.Usage?.LimitPercent == 95 && r.Orphans.All(o => o.Handle != $"rbd/{orphan}"));

        _time.Advance(TimeSpan.FromDays(30));
        await UntilAsync(reporter, r => r.Usage?.LimitPercent == 90);

        // From here on the clock stands still, so only a change can end the rest.
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Token);
        var watching = reporter.WatchAsync(stop.Token);
        await Eventually.HoldsAsync(async () => !await WorksAsync(), "the reporter rests");
        await ceph.RunAsync(new("osd set-full-ratio") { ["ratio"] = 0.93 }, Token);
        await Eventually.HoldsAsync(WorksAsync, "it notices Ceph's new map");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching);

        async ValueTask<bool> WorksAsync()
        {
            _api.ClearRequests();
            await reporter.ReportAsync(Token);
            return _api.Requests.Any(request => request.Verb == "get");
        }
    }

    [Fact]
    public async Task Without_Ceph_a_healthy_report_becomes_unknown_and_keeps_its_nodes()
    {
        using var folder = new TempDirectory();
        using var ceph = new CephClient(new(folder["missing.conf"], "client.admin", folder["missing.keyring"]));
        _api.Seed(StorageAdminTests.Status(StorageAdminTests.Report(_time.GetUtcNow(), "abc")));

        await Reporter(ceph).ReportAsync(Token);

        var report = await StorageHealth.ReadAsync(_api, _time, Token);
        Assert.Equal(StorageState.Unknown, report!.State);
        Assert.Equal(["a", "b", "c"], report.Nodes());
    }

    private HealthReporter Reporter(CephClient ceph) =>
        new(_api, ceph, new EventRecorder(_api, "test", null, NullLogger.Instance, _time), _time, NullLogger.Instance);

    private async Task<StorageReport> UntilAsync(HealthReporter reporter, Func<StorageReport, bool> condition)
    {
        StorageReport? report = null;
        await Eventually.HoldsAsync(
            async () =>
            {
                _time.Advance(TimeSpan.FromMinutes(1));
                await reporter.ReportAsync(Token);
                report = await StorageHealth.ReadAsync(_api, _time, Token);
                return condition(report!);
            },
            "the expected report"
        );
        return report!;
    }

    private void SeedVolume(string image) =>
        _api.Seed(
            new PersistentVolume
            {
                Metadata = new() { Name = TestCeph.UniqueName("volume") },
                Spec = new()
                {
                    AccessModes = ["ReadWriteOnce"],
                    Capacity = new() { ["storage"] = "4Mi" },
                    ClaimRef = new() { Namespace = "default", Name = image },
                    Csi = new() { Driver = ReplicatedStorage.Driver, VolumeHandle = $"rbd/{image}" },
                },
                Status = new() { Phase = "Bound" },
            }
        );
}
