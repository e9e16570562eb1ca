using System.Globalization;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Links;
using Trireme.Cluster.Members;
using Trireme.Component.Lifetime;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Members;

/// <summary>Changes the members of a whole Ceph cluster, and reads its data back after each change.</summary>
[Trait("Category", "Soak")]
public sealed class MembershipSoakTests : IAsyncLifetime
{
    private readonly TestStorageCluster _cluster = new(CephDaemon.Types);
    private readonly string _data = string.Concat(Enumerable.Repeat($"{Guid.NewGuid():N}", 1 << 16));

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await _cluster.RequestAsync(settings => settings);
        await AddDisksAsync("a", "b", "c");
        await UntilHealthyAsync("a", "b", "c");
        var file = Path.Combine(_cluster.Machines["a"].Ceph.Machine.Root, "data");
        await File.WriteAllTextAsync(file, _data, Token);
        await _cluster.Ceph.RbdAsync(["import", "--object-size", "16K", file, "volumes/data"], Token);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Machines_leave_are_wiped_and_are_lost()
    {
        var leaving = _cluster.Machines["c"];
        await _cluster.RequestAsync(s => s.With(new StorageRemoval("c", leaving.Id)));
        await _cluster.UntilAsync("the removal is blocked", () => _cluster.Settings.Removals[0].IsBlocked);
        await VerifyAsync("a", "b", "c");

        _cluster.Join("d");
        await AddDisksAsync("d");
        await UntilRemovedAsync();
        await VerifyAsync("a", "b", "d");
        Assert.Empty(CephDaemon.Enabled(leaving.Ceph));
        Assert.Empty(Directory.GetFiles(leaving.Ceph.Root, "*.img", SearchOption.AllDirectories));

        var address = _cluster.Machines["b"].Address;
        _cluster.Join("b").Address = address;
        _cluster.Reboot(_cluster.Machines["b"], changesAddress: false);
        await AddDisksAsync("b");
        await VerifyAsync("a", "b", "d");

        _cluster.Lose("d");
        await _cluster.RequestAsync(s => s.With(new StorageRemoval("d", "") { Force = true }));
        await UntilRemovedAsync();
        await AddDisksAsync("c");
        await VerifyAsync("a", "b", "c");

        await _cluster.RequestAsync(s => s.With(new StorageRemoval("c", leaving.Id) { Force = true }));
        await UntilRemovedAsync();
        await _cluster.RequestAsync(s => s.With(new StorageRemoval("b", _cluster.Machines["b"].Id) { Force = true }));
        await _cluster.UntilAsync("the second copy stays", () => _cluster.Settings.Removals[^1].IsBlocked);
        await ReadAsync();
    }

    [Fact]
    public async Task Machines_reboot_and_change_their_addresses()
    {
        await _cluster.ForgetStorageAsync();
        _cluster.Machines.Values.ToList().ForEach(machine => _cluster.Reboot(machine, changesAddress: false));
        await VerifyAsync("a", "b", "c");

        _cluster.Reboot(_cluster.Machines["b"], changesAddress: true);
        await VerifyAsync("a", "b", "c");

        _cluster.Machines.Values.ToList().ForEach(machine => _cluster.Reboot(machine, changesAddress: true));
        await VerifyAsync("a", "b", "c");
    }

    [Fact]
    public async Task One_machine_rebuilds_the_cluster_once_the_other_two_are_declared_lost()
    {
        foreach (var name in new[] { "b", "c" })
        {
            _cluster.Lose(name);
            await _cluster.RequestAsync(s =>
                s.With(new StorageRemoval(name, _cluster.Machines[name].Id) { Force = true })
            );
        }

        _cluster.Join("b");
        _cluster.Join("d");
        await AddDisksAsync("b", "d");
        await UntilRemovedAsync();
        await VerifyAsync("a", "b", "d");
    }

    [Fact]
    public async Task A_package_update_restarts_each_daemon_once_in_order()
    {
        var subvolumes = new Subvolumes(_cluster.Ceph);
        await _cluster.UntilAsync("CephFS works", async () =>
            await subvolumes.CreateAsync("files", 1 << 20, null, Token) is not null
        );

        _cluster.Machines.Values.ToList().ForEach(machine => machine.UpdatePackages());
        await _cluster.UntilAsync("all have restarted", () => _cluster.Restarts.Count == 10);

        await VerifyAsync("a", "b", "c");
        Assert.Equal(["mon", "mon", "mon", "mgr", "mgr", "osd", "osd", "osd", "mds", "mds"], _cluster.Restarts);
    }

    [Fact]
    public async Task A_takeover_of_CephFS_evicts_the_session_of_a_former_manager_and_no_other()
    {
        var subvolumes = new Subvolumes(_cluster.Ceph);
        await _cluster.UntilAsync("CephFS works", async () =>
            await subvolumes.CreateAsync("files", 1 << 20, null, Token) is not null
        );
        var log = new LogLines();
        var servers = _cluster.Machines.Values.Select(machine => new MdsSessions(machine.Ceph.MdsSocket, log)).ToList();
        var managers = await _cluster.Ceph.QueryAsync(new("mgr dump"), Token);
        var name = managers.GetProperty("active_name").GetString()!;
        var machine = _cluster.Machines[name].Ceph;

        // A manager's identity and configuration, in a process that ends without closing or registering its session.
        const string Abandon = """
            import cephfs, os, rados, sys
            cluster = rados.Rados(conffile=sys.argv[1], name=sys.argv[2], conf={"admin_socket": ""})
            cluster.connect()
            files = cephfs.LibCephFS(rados_inst=cluster)
            files.mount()
            print(files.get_instance_id(), flush=True)
            os._exit(0)
            """;
        var python = new ChildProcess(
            "/usr/bin/python3",
            ["-c", Abandon, machine.Config, $"mgr.{name}"],
            Eventually.Limit
        );
        var abandoned = await python.RunAsync(Token);
        Assert.True(abandoned.Succeeded, abandoned.Errors);
        var orphan = long.Parse(abandoned.Output, CultureInfo.InvariantCulture);
        await _cluster.UntilAsync("only that session is of a former manager", async () =>
        {
            var sessions = (await Task.WhenAll(servers.Select(s => s.ListAsync(Token)))).SelectMany(s => s).ToList();
            managers = await _cluster.Ceph.QueryAsync(new("mgr dump"), Token);
            return sessions.Count(session => session.IsManager) > 1
                && sessions.Where(s => s.IsOfFormerManager(managers)).Select(s => s.Id).SequenceEqual([orphan]);
        });

        // Ceph itself then waits longer than the test does.
        await _cluster.Ceph.RunAsync(
            new("config set")
            {
                ["who"] = "mds",
                ["name"] = "mds_reconnect_timeout",
                ["value"] = "3600",
            },
            Token
        );
        await _cluster.Ceph.RunAsync(new("mds fail") { ["role_or_gid"] = "0" }, Token);
        using var node = new CephClient(new(machine.Config, CephDirectory.ClientEntity(name), machine.ClientKeyring));
        await _cluster.UntilAsync("the takeover has ended", async () =>
        {
            await Task.WhenAll(servers.Select(server => server.StopWaitingForFormerManagersAsync(node, Token)));
            return await SharedFileSystem.EnsureAsync(_cluster.Ceph, Token);
        });

        Assert.EndsWith(
            $"client {orphan}, whose manager has ended",
            Assert.Single(log.All.Distinct()),
            StringComparison.Ordinal
        );
        Assert.NotNull(await subvolumes.CreateAsync("more", 1 << 20, null, Token));
    }

    [Fact]
    public async Task Empty_machines_with_the_old_names_start_a_new_cluster_once_the_old_ones_are_declared_lost()
    {
        var lost = _cluster.ReportOf("a")!.Fsid;
        foreach (var name in new[] { "a", "b", "c" })
        {
            var machine = _cluster.Join(name);
            await _cluster.RequestAsync(s => s.With(new StorageRemoval(name, machine.Id) { Force = true }));
        }

        await UntilRemovedAsync();
        await AddDisksAsync("a", "b", "c");
        await UntilHealthyAsync("a", "b", "c");
        Assert.NotEqual(lost, _cluster.ReportOf("a")!.Fsid);
    }

    [Fact]
    public async Task A_flapping_disk_is_kept_down_and_returns_without_a_leader_when_it_is_needed()
    {
        var machine = _cluster.Machines["c"];
        var agent = machine.Agent!;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Token);
        var reporting = Loops.RunTogetherAsync(stop.Token, agent.Problems.RunAsync);
        for (var flap = 0; flap < 3; flap++)
        {
            var before = await OsdAsync();
            await _cluster.Ceph.RunAsync(new("osd down") { ["ids"] = CephCommand.List($"{before.Id}") }, Token);
            await Eventually.HoldsAsync(async () => (await OsdAsync()).UpFrom > before.UpFrom, "it returns");
            await _cluster.UntilAsync("the leader has seen that", () => true);
        }

        await _cluster.UntilAsync("it is suspended", () => agent.SuspendedOsds is [_] && Reasons() is ["OsdFlapping"]);
        using var ceph = new CephClient(
            new(machine.Ceph.Config, CephDirectory.ClientEntity("c"), machine.Ceph.ClientKeyring)
        );
        var guard = new SuspensionGuard(machine.Ceph, ceph, NullLogger.Instance);
        await guard.RoundAsync(agent.SuspendedOsds!, Token);
        Assert.True(await OsdAsync() is { IsUp: false, IsKeptDown: true });
        await ReadAsync();

        _cluster.Lose("b");
        await Eventually.HoldsAsync(
            async () => await guard.RoundAsync(agent.SuspendedOsds!, Token) && (await OsdAsync()).IsUp,
            "its node readmits it"
        );
        await ReadAsync();
        await _cluster.UntilAsync("the condition ends", () => Reasons() is []);
        await stop.CancelAsync();
        await reporting;

        async Task<OsdEntry> OsdAsync() =>
            (await CephMaps.ReadAsync(_cluster.Ceph, Token)).Osds.Single(osd => osd.Host == "c");

        string[] Reasons() => [.. _cluster.Api.PeekAll<Node>().SelectMany(NodeProblems.Of).Select(p => p.Reason)];
    }

    private async Task AddDisksAsync(params string[] nodes)
    {
        await _cluster.UntilAsync("the nodes are clients", () =>
            nodes.All(n => _cluster.ReportOf(n) is { IsClient: true })
        );
        foreach (var node in nodes)
        {
            var request = new DiskRequest(Guid.NewGuid(), node, _cluster.ReportOf(node)!.Token)
            {
                SizeBytes = DiskRequest.MinimumBytes,
                Sparse = true,
            };
            await _cluster.RequestAsync(settings => settings.With(request));
        }

        await _cluster.UntilAsync("the disks are added", () => _cluster.Settings.Disks.Length == 0);
        Assert.All(nodes, node => Assert.Null(_cluster.ReportOf(node)!.Disks.Single().Error));
    }

    private Task UntilRemovedAsync() =>
        _cluster.UntilAsync("the removals are done", () => _cluster.Settings.Removals.All(r => r.IsDone));

    private Task UntilHealthyAsync(params string[] nodes) =>
        _cluster.UntilAsync($"{string.Join(", ", nodes)} each have a monitor and a copy", async () =>
        {
            var maps = await CephMaps.ReadAsync(_cluster.Ceph, Token);
            return maps.Monitors.SequenceEqual(nodes.Select(n => new CephMonitor(n, $"{_cluster.Machines[n].Address}")))
                && maps.Osds.Select(osd => osd.Host).Order().SequenceEqual(nodes)
                && maps.Pools.Any(pool => pool.Name == CephNames.VolumePool)
                && await DaemonUpdater.WhyWaitAsync(_cluster.Ceph, maps, [], Token) is null;
        });

    private async Task VerifyAsync(params string[] nodes)
    {
        await UntilHealthyAsync(nodes);
        await ReadAsync();
    }

    private async Task ReadAsync()
    {
        var directory = _cluster.Machines["b"].Ceph;
        using var worker = new CephClient(
            new(directory.Config, CephDirectory.ClientEntity("b"), directory.ClientKeyring)
        );
        Assert.Equal(_data, await worker.RbdAsync(["export", "volumes/data", "-"], Token));
    }
}
