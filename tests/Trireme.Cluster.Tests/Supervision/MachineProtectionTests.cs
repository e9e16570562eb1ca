using System.Net;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Component.Resources;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class MachineProtectionTests : IDisposable
{
    private static readonly MachineResources s_capacity = new(2000, 2L << 30, 32768);
    private static readonly MachineConfig s_server = new() { Name = "a", AdvertiseAddress = IPAddress.Loopback };
    private readonly TempDirectory _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void Servers_reserve_more_than_workers()
    {
        Assert.Equal(new(250, 742L << 20, 4096), s_server.Reserved(s_capacity));
        Assert.Equal(new(100, 307L << 20, 3072), (s_server with { Role = MachineRole.Worker }).Reserved(s_capacity));
    }

    [Fact]
    public void Settings_reach_the_kubelet_without_a_flag_that_an_older_one_would_refuse()
    {
        var config = Parse("reservedMemory: 1Gi\nreservedCPU: 0.5\nreservedPIDs: 0\npodMaxPIDs: 900\nevictionDisk: 5%");
        var kubelet = Spec(config, MachineComponents.Kubelet);

        Assert.Equal("cpu=500m,memory=1073741824,pid=0", kubelet.Environment[MachineComponents.ReservedVariable]);
        Assert.DoesNotContain("--kube-reserved", kubelet.Arguments);
        Assert.Matches(
            "--pod-max-pids 900 .*memory.available<100Mi,nodefs.available<5%",
            string.Join(' ', kubelet.Arguments)
        );
    }

    [Theory]
    [InlineData("reservedMemory", "512m")]
    [InlineData("reservedCPU", "-1")]
    [InlineData("podMaxPIDs", "many")]
    [InlineData("evictionDisk", "90%")]
    [InlineData("maxPods", "0")]
    public void A_wrong_setting_is_named(string key, string value) =>
        Assert.Contains(key, Assert.Throws<ConfigurationException>(() => Parse($"{key}: {value}")).Message);

    [Fact]
    public void Preflight_refuses_a_node_without_the_memory_controller()
    {
        File.WriteAllText(_folder["cgroup.controllers"], "cpuset cpu io pids\n");
        var root = new Cgroup(_folder.Path, IsUnified: true, "");

        Assert.Contains(
            "cgroup_enable=memory",
            Assert.Single(ResourceChecks.MissingControllers(s_server, root, _folder.Path)).Message
        );
        Assert.Empty(
            ResourceChecks.MissingControllers(s_server with { Role = MachineRole.Witness }, root, _folder.Path)
        );
    }

    [Fact]
    public void An_existing_unit_gets_drop_ins_and_is_not_rewritten()
    {
        File.WriteAllText(_folder["trireme.service"], "edited");
        var service = new SystemService(new MachineDirectory(MachineDirectory.DefaultRoot)) { Folder = _folder.Path };

        Assert.True(service.EnsureDropIns(4096));
        Assert.False(service.EnsureDropIns(4096));
        var lines = File.ReadAllLines(_folder["trireme.service.d/10-trireme.conf"]);
        Assert.Contains("StartLimitIntervalSec=0", lines);
        Assert.Contains("RequiresMountsFor=\"/var/lib/trireme\"", lines);
        Assert.Contains("MemoryMin=4096", lines);
        Assert.Contains("MemoryMin=4096", File.ReadAllLines(_folder["system.slice.d/10-trireme.conf"]));

        service.RemoveDropIns();
        Assert.Equal("edited", File.ReadAllText(Assert.Single(Directory.GetFileSystemEntries(_folder.Path))));
    }

    [Fact]
    public void A_sysctl_that_the_operator_chose_stays()
    {
        Directory.CreateDirectory(_folder["kernel"]);
        Directory.CreateDirectory(_folder["vm"]);
        File.WriteAllText(_folder["kernel/panic"], "0\n");
        File.WriteAllText(_folder["vm/overcommit_memory"], "2\n");

        KernelTunables.Ensure(_folder.Path);

        Assert.Equal(10, KernelFile.Number(_folder["kernel/panic"]));
        Assert.Equal(2, KernelFile.Number(_folder["vm/overcommit_memory"]));
    }

    [Fact]
    public void The_default_directory_owns_its_host_without_a_service_and_another_only_with_one()
    {
        var standard = new SystemService(new(MachineDirectory.DefaultRoot)) { Folder = _folder.Path };
        var other = new SystemService(new(_folder["machine"])) { Folder = _folder.Path };

        Assert.True(standard.OwnsHost);
        Assert.False(other.OwnsHost);

        File.WriteAllText(_folder[other.Name], "");
        Assert.True(other.OwnsHost);
    }

    [Fact]
    public void Inotify_and_neighbour_limits_are_raised_and_never_lowered()
    {
        Directory.CreateDirectory(_folder["fs/inotify"]);
        Directory.CreateDirectory(_folder["net/ipv4/neigh/default"]);
        File.WriteAllText(_folder["net/ipv4/neigh/default/gc_thresh3"], "1024\n");
        File.WriteAllText(_folder["fs/inotify/max_user_instances"], "128\n");
        File.WriteAllText(_folder["fs/inotify/max_user_watches"], "1048576\n");

        KernelTunables.Ensure(_folder.Path);

        Assert.Equal(16384, KernelFile.Number(_folder["net/ipv4/neigh/default/gc_thresh3"]));
        Assert.Equal(8192, KernelFile.Number(_folder["fs/inotify/max_user_instances"]));
        Assert.Equal(1048576, KernelFile.Number(_folder["fs/inotify/max_user_watches"]));
    }

    [Fact]
    public void A_locked_database_gets_room_to_grow_and_keeps_its_content()
    {
        Directory.CreateDirectory(_folder["member/snap"]);
        var database = _folder["member/snap/db"];
        File.WriteAllText(database, "data");
        using (File.Open(database, FileMode.Open, FileAccess.ReadWrite, FileShare.None))
        {
            MachineProtection.PreallocateDatabase(_folder.Path);
        }

        Assert.True(DiskBlocks.AllocatedBytes(database) >= 64 << 20);
        Assert.Equal("data", File.ReadAllText(database));
    }

    [Fact]
    public async Task Etcd_inherits_no_proxy()
    {
        var proxied = s_server with { HttpsProxy = "http://proxy.invalid:3128" };
        Assert.Equal(
            [MachineComponents.Containerd, MachineComponents.ApiServer, MachineComponents.Kubelet],
            MachineComponents.Of(proxied).Where(name => Spec(proxied, name).Environment.ContainsKey("HTTPS_PROXY"))
        );

        // Any other proxy variable would affect the tests that run beside this one.
        Environment.SetEnvironmentVariable("no_proxy", Environment.GetEnvironmentVariable("no_proxy") + ",.invalid");
        const string Variable = "TRIREME_TEST_INHERITED";
        Environment.SetEnvironmentVariable(Variable, "inherited");
        var spec = new ComponentSpec("echo", "/bin/sh", ["-c", $"echo ${{{Variable}-unset}} ${{no_proxy-unset}}"])
        {
            RemovedVariables = [Variable],
        };
        using var process = ProcessLauncher.Start(spec, _folder["pid"], _folder["log"]);
        await process.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.Equal(
            "unset unset\n",
            await File.ReadAllTextAsync(_folder["log"], TestContext.Current.CancellationToken)
        );
    }

    private static MachineConfig Parse(string settings) =>
        MachineConfig.ParseWishes($"apiVersion: trireme.dev/v1alpha1\nkind: MachineConfig\n{settings}\n", "test");

    private ComponentSpec Spec(MachineConfig config, string name) =>
        new MachineComponents(
            new MachineDirectory(_folder.Path),
            config,
            new KnownEndpoints(),
            new Programs { Trireme = ["trireme"] }
        ).Spec(name);
}
