using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Members;
using Trireme.Cluster.StorageSetup;
using Trireme.TestKit.Client;

namespace Trireme.Volumes.Tests.Operations;

public sealed class StorageAdminTests : IAsyncDisposable
{
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 6, 1, 0, 0, 0, TimeSpan.Zero));
    private readonly List<string> _said = [];
    private readonly TestApi _api;

    public StorageAdminTests() => _api = new TestApi(_time);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private StorageAdmin Admin => new(_api, _time, _said.Add) { Timeout = TimeSpan.Zero };

    private StorageLifeCycle LifeCycle => new(_api, _time, _said.Add) { Timeout = TimeSpan.Zero };

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    [Theory]
    [InlineData("absent", "this cluster has 2")]
    [InlineData("silent", "c has no storage agent")]
    [InlineData("small", "c has 2048 MiB of memory")]
    [InlineData("bare", "--no-install-recommends ceph-osd")]
    [InlineData("old", "c has Ceph 15.2.17")]
    public async Task A_failed_preflight_names_the_cause_and_leaves_nothing(string third, string cause)
    {
        SeedNodes(third);

        await RefusedAsync(cause, Admin.EnableAsync(null, force: false, Token));

        Assert.Null(await StorageRecords.ReadAsync(_api, Token));
        Assert.DoesNotContain(_api.PeekAll<Node>(), node =>
            node.Metadata.Annotations?.ContainsKey(StorageRecords.AgentAnnotation) == true
        );
    }

    [Fact]
    public async Task Enabling_twice_asks_for_one_file_on_each_node_and_only_warns_of_old_Ceph()
    {
        SeedNodes("small");

        await RefusedAsync("keeps trying", Admin.EnableAsync(4L << 30, force: true, Token));
        await RefusedAsync("keeps trying", Admin.EnableAsync(4L << 30, force: true, Token));

        Assert.Equal(["a", "b", "c"], (await StorageRecords.ReadAsync(_api, Token))!.Disks.Select(disk => disk.Node));
        Assert.Contains("support for Ceph 16 ended in 2024-03", string.Concat(_said), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Enabling_outlasts_a_failed_write()
    {
        SeedNodes();
        var writes = 0;
        _api.Intercept = call =>
            call.IsWrite && Interlocked.Increment(ref writes) == 4
                ? ApiException.From(HttpStatusCode.InternalServerError, "timeout"u8)
                : null;

        await new StorageAdmin(_api, TimeProvider.System, _said.Add).EnableAsync(null, force: false, Token);

        Assert.NotNull(await StorageRecords.ReadAsync(_api, Token));
    }

    [Fact]
    public async Task No_other_command_enables_storage()
    {
        SeedNodes();

        await RefusedAsync("not enabled", Admin.AddAsync("a", request => request, force: false, Token));
        await RefusedAsync("not enabled", Admin.RemoveAsync("a", null, force: false, Token));
        await RefusedAsync("No removal", Admin.CancelRemovalAsync("a", Token));
        await LifeCycle.GiveUpAsync("a", _api.Peek<Node>(null, "a"), Token);

        Assert.Empty(_api.Writes);
    }

    [Theory]
    [InlineData("ab", 0, "too few copies")]
    [InlineData("abc", 5, "unknown")]
    public async Task Reset_fails_closed_but_replace_goes_on(string copies, int minutesOld, string cause)
    {
        SeedNodes();
        _api.Seed(Status(Report(_time.GetUtcNow().AddMinutes(-minutesOld), copies)));

        await RefusedAsync(cause, LifeCycle.LeaveAsync("a", Token));
        await RefusedAsync("does not identify a disk", Admin.RemoveAsync("a", "", force: true, Token));
        Assert.Empty(_api.Writes);

        await LifeCycle.GiveUpAsync("c", _api.Peek<Node>(null, "c"), Token);
        var removal = Assert.Single((await StorageRecords.ReadAsync(_api, Token))!.Removals);
        Assert.Equal(new StorageRemoval("c", "machine-c") { Force = true }, removal);
    }

    [Theory]
    [InlineData("abc", 0, true, HttpStatusCode.Created)]
    [InlineData("bc", 0, true, HttpStatusCode.Created)]
    [InlineData("ab", 0, false, HttpStatusCode.Created)]
    [InlineData("ab", 0, true, HttpStatusCode.TooManyRequests)]
    [InlineData("abc", 5, true, HttpStatusCode.TooManyRequests)]
    public async Task A_drain_waits_while_storage_needs_the_node(
        string copies,
        int minutesOld,
        bool isCordoned,
        HttpStatusCode expected
    )
    {
        SeedBusyNode("a", isCordoned);
        _api.Seed(Status(Report(_time.GetUtcNow().AddMinutes(-minutesOld), copies)));

        Assert.Equal(expected, await EvictAsync("a"));
    }

    [Fact]
    public async Task Only_one_storage_node_is_drained_at_a_time()
    {
        _api.Seed(Status(Report(_time.GetUtcNow(), "abc")));
        SeedBusyNode("b", isCordoned: true);
        SeedBusyNode("c", isCordoned: true);
        Assert.Equal(HttpStatusCode.TooManyRequests, await EvictAsync("c"));
        Assert.Equal(HttpStatusCode.Created, await EvictAsync("b"));

        SeedBusyNode("a", isCordoned: true);
        SeedBusyNode("diskless", isCordoned: true);
        Assert.Equal(HttpStatusCode.TooManyRequests, await EvictAsync("a"));
        Assert.Equal(HttpStatusCode.Created, await EvictAsync("diskless"));
    }

    [Fact]
    public async Task A_drain_waits_for_a_report_from_after_a_daemon_was_stopped()
    {
        _api.Seed(Status(Report(_time.GetUtcNow(), "abc")));
        SeedBusyNode("a", isCordoned: true);
        List<HttpStatusCode> answers = [];

        await new DrainExclusion(_api, AllowAsync, _time).RunAsync("b", "an update", true, DrainAsync, Token);
        await DrainAsync(Token);
        var status = await _api.GetAsync<ConfigMap>(StorageRecords.Namespace, ReplicatedStorage.StatusConfigMap, Token);
        status.Data![StorageReport.Key] = Report(_time.GetUtcNow().AddSeconds(15), "abc").ToJson();
        await _api.UpdateAsync(status, Token);
        await DrainAsync(Token);

        Assert.Equal([HttpStatusCode.TooManyRequests, HttpStatusCode.TooManyRequests, HttpStatusCode.Created], answers);

        async Task DrainAsync(CancellationToken _) => answers.Add(await EvictAsync("a"));

        static async Task<string?> AllowAsync(
            string node,
            string cause,
            bool isAutomatic,
            Func<CancellationToken, Task> action,
            CancellationToken token
        )
        {
            await action(token);
            return null;
        }
    }

    [Theory]
    [InlineData("abc", false)]
    [InlineData("ab", true)]
    public async Task Cordoning_a_node_that_storage_needs_gives_a_warning(string copies, bool warns)
    {
        SeedNodes();
        _api.Seed(Status(Report(_time.GetUtcNow(), copies)));
        await _api.ListAsync<ConfigMap>(null, null, Token);
        var cordon = """{"spec": {"unschedulable": true}}"""u8.ToArray();

        using var response = await _api.SendAsync(
            HttpMethod.Patch,
            "/api/v1/nodes/a",
            cordon,
            "application/merge-patch+json",
            Token
        );

        Assert.Equal((HttpStatusCode.OK, warns), (response.StatusCode, response.Headers.Contains("Warning")));
    }

    [Fact]
    public async Task Storage_is_not_ready_while_a_replaced_monitor_remains()
    {
        var report = Report(_time.GetUtcNow(), "abc");
        _api.Seed(Status(report with { Monitors = [.. report.Monitors, new("witness", true)] }));

        await RefusedAsync("a monitor is still being replaced", Admin.WaitUntilHealthyAsync(Token));
    }

    [Theory]
    [InlineData("pools", "the pools do not have 3 copies yet")]
    [InlineData("data", "does not have all copies")]
    [InlineData("monitor", "the witness w still has a monitor")]
    [InlineData("nothing", "the StorageClass does not exist yet")]
    public async Task Repeating_a_change_of_layout_waits_for_what_is_unfinished(string unfinished, string cause)
    {
        SeedNodes();
        await SeedWitnessAsync();
        await StorageRecords.UpdateAsync(_api, settings => settings with { Copies = 3, ChangesCopies = true }, Token);
        var report = Report(_time.GetUtcNow(), unfinished == "data" ? "ab" : "abc");
        report.Disks = [new(0, "a", true, true, 1 << 30, 0)];
        report.CopySets = unfinished == "pools" ? [new(["a", "b"], 2, 1, true)] : report.CopySets;
        report.Monitors = [new("a", true), new("b", true), new(unfinished == "monitor" ? "w" : "c", true)];
        _api.Seed(Status(report));

        await RefusedAsync(cause, Admin.EnableAsync(null, force: false, new(3), Token));
    }

    [Fact]
    public async Task A_change_of_layout_waits_for_the_size_of_a_new_disk()
    {
        StorageReport WithNewDiskOf(long bytes) =>
            Report(_time.GetUtcNow(), "ab") with
            {
                Usage = new(100, 0, 10, 90),
                Disks =
                [
                    new(0, "a", true, true, 1000, 100),
                    new(1, "b", true, true, 1000, 100),
                    new(2, "b", true, In: false, 0, 0),
                    new(3, "c", true, true, bytes, 0),
                ],
            };
        Task RequestAsync(TimeSpan timeout, Queue<long> sizes) =>
            new LayoutAdmin(_api, TimeProvider.System, _said.Add, timeout).RequestAsync(
                new(3),
                () => Task.FromResult(WithNewDiskOf(sizes.Dequeue())),
                [],
                Token
            );

        await RefusedAsync("osd.3 has not reported its size yet", RequestAsync(TimeSpan.Zero, new([0])));
        await RequestAsync(TimeSpan.FromMinutes(1), new([0, 1000]));

        Assert.True(await StorageRecords.ReadAsync(_api, Token) is { Copies: 3, ChangesCopies: true });
    }

    [Fact]
    public async Task Enabling_does_not_wait_for_pools_whose_disks_are_all_lost()
    {
        SeedNodes();
        await StorageRecords.UpdateAsync(_api, settings => settings, Token);
        _api.Seed(Status(Report(_time.GetUtcNow(), "") with { Disks = [new(0, "a", false, true, 1 << 30, 0)] }));

        await Admin.EnableAsync(null, force: false, new(3), Token);

        Assert.Equal(StorageState.Degraded, (await Admin.ReportAsync(Token)).State);
    }

    [Fact]
    public async Task Unblocking_fails_while_writes_stay_blocked()
    {
        await StorageRecords.UpdateAsync(_api, settings => settings, Token);
        _api.Seed(Status(Report(_time.GetUtcNow(), "abc") with { Usage = new(1, 0, 96, 95) }));

        await RefusedAsync("reserve is used up", Admin.UnblockAsync(TimeSpan.FromHours(1), Token));
    }

    [Fact]
    public async Task Lost_nodes_can_be_declared_without_a_quorum()
    {
        _api.Seed(Status(Report(_time.GetUtcNow(), "abc") with { Error = "no answer" }));

        Assert.False(await Admin.RemoveAsync("a", null, force: true, Token));
        Assert.False(await Admin.RemoveAsync("b", null, force: true, Token));

        Assert.Equal(["a", "b"], (await StorageRecords.ReadAsync(_api, Token))!.Removals.Select(r => r.Node));
    }

    [Fact]
    public async Task A_witness_can_be_removed_after_three_copies_have_taken_its_monitor()
    {
        _api.Seed(Status(Report(_time.GetUtcNow(), "abc")));
        await SeedWitnessAsync();

        await RefusedAsync("not part of", Admin.RemoveAsync("unknown", null, force: true, Token));
        await RefusedAsync("keeps trying", Admin.RemoveAsync("w", null, force: true, Token));

        var removal = Assert.Single((await StorageRecords.ReadAsync(_api, Token))!.Removals);
        Assert.Equal(new StorageRemoval("w", "machine-w") { Force = true }, removal);
    }

    [Fact]
    public async Task The_versions_of_Ceph_include_the_witness()
    {
        SeedNodes("silent");
        await SeedWitnessAsync();

        var reports = await Admin.MachineReportsAsync(Token);

        Assert.Equal(
            ["a 16.2.15", "b 16.2.15", "w 16.2.11"],
            reports.Select(report => $"{report.Key} {report.Value.CephVersion}").Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public async Task Orphans_are_listed_after_a_restore_and_can_be_taken_once()
    {
        var report = Report(_time.GetUtcNow(), "abc");
        report.Orphans = [new("rbd/one", 1 << 30, "default/data", Block: true), new("rbd/two", 1 << 30)];
        _api.Seed(Status(report));
        var orphans = new OrphanAdmin(_api, _time);
        await LifeCycle.ListOrphansAsync(Token);
        Assert.Contains("rbd/one (default/data) is not in the snapshot, and is kept", _said);

        Assert.Equal("default/data", await orphans.AdoptAsync("rbd/one", null, Token));
        await RefusedAsync("not an orphaned volume", orphans.DeleteAsync("rbd/one", Token));
        await RefusedAsync("--claim", orphans.AdoptAsync("rbd/two", null, Token));
        await RefusedAsync("exists already", orphans.AdoptAsync("rbd/two", "default/data", Token));
        await Assert.ThrowsAsync<ApiException>(() => orphans.AdoptAsync("rbd/two", "default/Not_Valid", Token));

        var volume = Assert.Single(_api.PeekAll<PersistentVolume>());
        var claim = Assert.Single(_api.PeekAll<PersistentVolumeClaim>());
        Assert.True(VolumeClaims.IsFor(volume, claim) && VolumeClaims.Satisfies(volume, claim));
        Assert.Equal(("Retain", "Block"), (volume.Spec!.PersistentVolumeReclaimPolicy, volume.Spec.VolumeMode));

        await orphans.DeleteAsync("rbd/two", Token);
        Assert.Equal("Delete", _api.Peek<PersistentVolume>(null, "two")!.Spec!.PersistentVolumeReclaimPolicy);
        Assert.Empty(await orphans.ListAsync(Token));
    }

    internal static StorageReport Report(DateTimeOffset time, string copies) =>
        new(time)
        {
            Monitors = [new("a", true), new("b", true), new("c", true)],
            CopySets = [new([.. copies.Select(node => $"{node}")], 3, 2, true)],
        };

    internal static ConfigMap Status(StorageReport report) =>
        new()
        {
            Metadata = new() { Namespace = StorageRecords.Namespace, Name = ReplicatedStorage.StatusConfigMap },
            Data = new() { [StorageReport.Key] = report.ToJson() },
        };

    private static async Task RefusedAsync(string cause, Task command) =>
        Assert.Contains(
            cause,
            (await Assert.ThrowsAsync<PhaseException>(() => command)).Message,
            StringComparison.Ordinal
        );

    private static Node NewNode(string name, string defect)
    {
        var report = new NodeReport(
            $"machine-{name}",
            "token",
            "192.0.2.1",
            defect == "bare" ? ["ceph-osd"] : [],
            [],
            []
        )
        {
            CephVersion = defect == "old" ? "15.2.17" : "16.2.15",
            MemoryBytes = defect == "small" ? 2L << 30 : 4L << 30,
            IsClient = true,
        };
        var json = JsonSerializer.Serialize(report, MembersJson.Default.NodeReport);
        return new Node
        {
            Metadata = new()
            {
                Name = name,
                Annotations = new()
                {
                    [MachineIdentity.IdAnnotation] = report.MachineId,
                    [StorageRecords.ReportAnnotation] = defect == "silent" ? "" : json,
                },
            },
            Status = new() { Conditions = [new() { Type = "Ready", Status = defect == "absent" ? "False" : "True" }] },
        };
    }

    private void SeedBusyNode(string name, bool isCordoned)
    {
        var node = NewNode(name, "");
        node.Spec = new() { Unschedulable = isCordoned };
        _api.Seed(node);
        _api.Seed(
            new Pod
            {
                Metadata = new() { Namespace = "default", Name = name },
                Spec = new() { NodeName = name, Containers = [new() { Name = "web", Image = "web" }] },
                Status = new() { Phase = "Running" },
            }
        );
    }

    private async Task<HttpStatusCode> EvictAsync(string pod)
    {
        // A consistent list waits for the server's cache.
        await _api.ListAsync<Node>(null, null, Token);
        await _api.ListAsync<Pod>(null, null, Token);
        await _api.ListAsync<ConfigMap>(null, null, Token);
        var path = $"/api/v1/namespaces/default/pods/{pod}/eviction";
        var eviction = """{"apiVersion": "policy/v1", "kind": "Eviction"}"""u8.ToArray();
        using var response = await _api.SendAsync(HttpMethod.Post, path, eviction, "application/json", Token);
        return response.StatusCode;
    }

    private Task SeedWitnessAsync()
    {
        var report = new NodeReport("machine-w", "token", "192.0.2.9", [], [], []) { CephVersion = "16.2.11" };
        return WitnessRecords.WriteAsync(_api, [new("w", report, IsReady: true)], Token);
    }

    private void SeedNodes(string third = "")
    {
        _api.Seed(NewNode("a", ""));
        _api.Seed(NewNode("b", ""));
        _api.Seed(NewNode("c", third));
    }
}
