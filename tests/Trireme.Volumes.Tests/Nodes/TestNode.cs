using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Ceph.Mounts;
using Trireme.Kubelet;
using Trireme.Kubelet.Plugins;
using Trireme.Kubelet.Volumes.Csi;
using Trireme.TestKit;
using Trireme.Volumes.Nodes;

namespace Trireme.Volumes.Tests.Nodes;

/// <summary>A node plugin, discovered and called through the kubelet's own CSI client.</summary>
internal sealed class TestNode(string name, string folder) : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;

    public string Root => _directory[folder];

    public TimeSpan FrozenAfter { get; init; } = TimeSpan.FromDays(1);

    public Func<bool> IsPaused { get; init; } = () => false;

    public ClientHealth Health { get; } = new(TimeProvider.System);

    public Driver Driver { get; private set; } = null!;

    public List<ClientDirectory> Clients => ClientDirectory.List(Root);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public static async Task<TestNode> CreateAsync(string name = "a", bool monitors = true, string folder = "kubelet")
    {
        var node = new TestNode(name, folder);
        await node.RestartAsync(monitors);
        return node;
    }

    public async Task RestartAsync(bool monitors = true)
    {
        await StopAsync();
        _stop = new();
        var ceph = await TestCeph.GetAsync();
        var options = new NodePluginOptions
        {
            NodeName = name,
            KubeletRoot = Root,
            CephConfig = ceph.ConfigFile,
            CephUser = "admin",
            CephKeyring = ceph.AdminKeyring,
            UseKernelClients = false,
            ProbeCommand = TestProbeWorker.Command,
            Sync = TestProbeWorker.Sync,
            Health = Health,
            IsAutomationPaused = IsPaused,
            FrozenAfter = FrozenAfter,
            ProbePeriod = monitors ? TimeSpan.FromMilliseconds(200) : TimeSpan.FromDays(1),
        };
        var time = TimeProvider.System;
        var plugin = NodePlugin.RunAsync(options, time, NullLoggerFactory.Instance, _stop.Token);
        var paths = new KubeletPaths(Root, Root);
        var watcher = new PluginWatcher(paths, time, NullLogger<PluginWatcher>.Instance);
        var registry = new DriverRegistry(paths, watcher);
        _running = Task.WhenAll(plugin, watcher.RunAsync(_stop.Token));
        await Eventually.HoldsAsync(() => plugin.IsCompleted || registry.Drivers.Count > 0, "the plugin registers");
        Assert.False(plugin.IsCompleted, plugin.Exception?.ToString());
        Driver = Assert.Single(registry.Drivers);
    }

    /// <summary>Stages and publishes a volume, and returns the pod's path to it.</summary>
    public async Task<string> MountAsync(TestVolume volume, string pod = "pod", bool readOnly = false)
    {
        var source = volume.Spec.Csi!;
        var capability = new PodVolume(new Pod(), "pv", source, volume.Spec, readOnly).CapabilityFor(Driver);
        var attributes = source.VolumeAttributes ?? [];
        var target = Path.Combine(
            Root,
            new Publication(pod, "pv", Driver.Name, "", capability.Block is not null).Target
        );
        Directory.CreateDirectory(Path.GetDirectoryName(target)!);
        await Driver.CallAsync(
            (node, call) =>
                node.NodeStageVolumeAsync(
                    new()
                    {
                        VolumeId = source.VolumeHandle,
                        VolumeCapability = capability,
                        VolumeContext = { attributes },
                    },
                    call
                ),
            Token
        );
        await Driver.CallAsync(
            (node, call) =>
                node.NodePublishVolumeAsync(
                    new()
                    {
                        VolumeId = source.VolumeHandle,
                        VolumeCapability = capability,
                        VolumeContext = { attributes },
                        TargetPath = target,
                        Readonly = readOnly,
                    },
                    call
                ),
            Token
        );
        return target;
    }

    public async Task<string> MountErrorAsync(TestVolume volume) =>
        (await Assert.ThrowsAsync<DriverException>(() => MountAsync(volume))).Message;

    public async Task UnmountAsync(TestVolume volume, params string[] targets)
    {
        var id = volume.Handle.ToString();
        foreach (var target in targets)
        {
            await Driver.CallAsync(
                (node, call) => node.NodeUnpublishVolumeAsync(new() { VolumeId = id, TargetPath = target }, call),
                Token
            );
        }

        await Driver.CallAsync((node, call) => node.NodeUnstageVolumeAsync(new() { VolumeId = id }, call), Token);
    }

    public Task ExpandAsync(TestVolume volume, long bytes) =>
        Driver.CallAsync(
            (node, call) =>
                node.NodeExpandVolumeAsync(
                    new()
                    {
                        VolumeId = volume.Handle.ToString(),
                        CapacityRange = new() { RequiredBytes = bytes },
                    },
                    call
                ),
            Token
        );

    public async ValueTask<bool> IsAbnormalAsync(TestVolume volume)
    {
        var stats = await Driver.CallAsync(
            (node, call) => node.NodeGetVolumeStatsAsync(new() { VolumeId = volume.Handle.ToString() }, call),
            Token
        );
        return stats.VolumeCondition is { Abnormal: true };
    }

    public async Task<long> CapacityAsync(TestVolume volume)
    {
        long? bytes = null;

        // On a starved machine the volume can count as stalled for a moment.
        await Eventually.HoldsAsync(
            async () =>
            {
                var stats = await Driver.CallAsync(
                    (node, call) => node.NodeGetVolumeStatsAsync(new() { VolumeId = volume.Handle.ToString() }, call),
                    Token
                );
                bytes = stats.Usage.FirstOrDefault()?.Total;
                return bytes is not null;
            },
            "the volume reports its usage"
        );
        return bytes.GetValueOrDefault();
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            await StopAsync();
        }
        finally
        {
            var clients = Clients;
            await VolumeCleanup.RunAsync(Root, TestProbeWorker.Sync, TimeProvider.System, CancellationToken.None);
            Assert.DoesNotContain(MountEntry.All(), mount => mount.Path.StartsWith(Root, StringComparison.Ordinal));
            Assert.Empty(clients.SelectMany(client => client.FindProcesses()));
            _directory.Dispose();
        }
    }

    private async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
    }
}
