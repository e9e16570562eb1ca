using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Devices;
using Trireme.Kubelet.Devices.Wire;
using Trireme.Kubelet.Plugins;
using Trireme.TestKit;
using Lister = Trireme.Kubelet.Devices.Wire.PodResourcesLister.PodResourcesListerClient;

namespace Trireme.Kubelet.Tests.Devices;

public sealed class DevicePluginTests : IAsyncDisposable
{
    private const string Gpu = "example.com/gpu";
    private readonly DeviceRig _rig = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private KubeletPaths Paths => _rig.Kubelet.Paths;

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_container_gets_the_preferred_device_and_reports_its_health()
    {
        var plugin = await ConnectAsync(new() { Preferred = ["unknown", "c"], NeedsPreStart = true });
        var pod = _rig.AddPod("one", Gpus(1));
        pod.Containers()[0].Env = [new() { Name = "MODE", Value = "own" }];
        pod.Containers()[0].Args = ["$(IDS) $(MODE)"];

        await _rig.Kubelet.SyncAsync(pod);

        var config = Assert.Single(_rig.Kubelet.Cri.Configs("one"));
        Assert.Equal(["allocate c", "prestart c"], plugin.Calls);
        Assert.Equal("own", Assert.Single(config.Envs, variable => variable.Key == "MODE").Value);
        Assert.Equal("c own", Assert.Single(config.Args));
        Assert.Equal("c", config.Annotations["example.com/ids"]);
        Assert.Equal("example.com/gpu=c", Assert.Single(config.CdiDevices).Name);
        Assert.Equal("/dev/gpu", Assert.Single(config.Devices).ContainerPath);
        Assert.Contains(config.Mounts, mount => mount is { HostPath: "/opt/gpu", Readonly: true });
        Assert.Equal("Healthy", Health());

        plugin.Fail("c");
        await Eventually.HoldsAsync(() => Advertised(_rig.Host.Plugins) == (3, 2), "the device is not allocatable");
        await _rig.Kubelet.TerminateAsync(pod);
        Assert.Equal("Unhealthy", Health());

        string? Health() =>
            _rig.Kubelet.Statuses.Get("one")!.ContainerStatuses![0].AllocatedResourcesStatus![0].Resources![0].Health;
    }

    [Fact]
    public async Task Concurrent_pods_never_share_a_device()
    {
        await ConnectAsync(new() { Preferred = ["a"] });
        var pods = Enumerable.Range(0, 3).Select(i => _rig.AddPod($"p{i}", Gpus(1))).ToList();
        var ids = await Task.WhenAll(pods.Select(pod => DevicesOfAsync(pod)));
        Assert.Equal(["a", "b", "c"], ids.Order(StringComparer.Ordinal));

        var late = _rig.AddPod("late", Gpus(1));
        await _rig.Kubelet.SyncAsync(late);
        Assert.Empty(_rig.Kubelet.Cri.Configs("late"));
        await _rig.AssertWaitsAsync(late, "0 are healthy and free");
        await _rig.Kubelet.TerminateAsync(pods[1]);
        Assert.Equal(ids[1], await DevicesOfAsync(late));
    }

    [Fact]
    public async Task Devices_of_init_containers_are_reused_but_not_those_of_sidecars()
    {
        var plugin = await ConnectAsync(new() { Preferred = ["c", "b"] });
        var pod = _rig.AddPod("one", Gpus(1));
        pod.Spec!.InitContainers = [Pods.Sidecar("side"), Pods.Container("init")];
        pod.Spec.InitContainers.ForEach(container => container.Resources = Gpus(1));

        Assert.True(await _rig.TryPrepareAsync(pod));
        Assert.Equal(["allocate c", "allocate b", "allocate b"], plugin.Calls);
    }

    [Fact]
    public async Task After_a_kubelet_restart_running_pods_keep_their_devices_and_new_pods_wait()
    {
        await ConnectAsync(new());
        var (running, added) = (_rig.AddPod("running", Gpus(2)), _rig.AddPod("added", Gpus(1)));
        await DevicesOfAsync(running);
        _rig.Restart();

        Assert.Equal("ab", await DevicesOfAsync(running, isRunning: true));
        await _rig.AssertWaitsAsync(added, "is not registered");
        await ConnectAsync(new());
        Assert.Equal("c", await DevicesOfAsync(added));
    }

    [Theory]
    [InlineData("", "c")]
    [InlineData("c", "a")]
    public async Task After_a_reboot_a_pod_gets_its_device_again_if_that_is_healthy(string unhealthy, string expected)
    {
        await ConnectAsync(new() { Preferred = ["c"] });
        var pod = _rig.AddPod("one", Gpus(1));
        await DevicesOfAsync(pod);
        _rig.Restart();

        await _rig.AssertWaitsAsync(pod, "is not registered");
        var plugin = await ConnectAsync(new() { Unhealthy = unhealthy });
        Assert.Equal(expected, await DevicesOfAsync(pod));
        Assert.Equal([$"allocate {expected}"], plugin.Calls);
    }

    [Theory]
    [InlineData("")]
    [InlineData("[null]")]
    [InlineData("[{}]")]
    public async Task A_damaged_checkpoint_blocks_allocation_until_its_pod_is_gone(string content)
    {
        var (old, added) = (_rig.AddPod("old", Gpus(1)), _rig.AddPod("added", Gpus(1)));
        new CheckpointStore(Paths.Pod("old")).Save("devices.json", Encoding.UTF8.GetBytes(content));
        _rig.Restart();
        await ConnectAsync(new());

        await _rig.AssertWaitsAsync(added, "UID old is damaged");
        await _rig.Host.ReleaseAsync(old, Token);
        Assert.Equal("a", await DevicesOfAsync(added));
    }

    [Fact]
    public async Task The_capacity_of_a_missing_plugin_expires_and_can_then_be_removed()
    {
        await ConnectAsync(new());
        var registry = new DevicePluginRegistry(
            new(Paths.Checkpoints),
            () => { },
            _rig.Kubelet.Time,
            NullLogger.Instance
        );
        Assert.Equal((9, 0), Advertised(registry));
        _rig.Kubelet.Time.Advance(TimeSpan.FromMinutes(6));
        Assert.Equal((0, 0), Advertised(registry));

        registry.Advertise(new() { Capacity = [], Allocatable = [] });
        _rig.Restart();
        Assert.False(_rig.Host.Plugins.Manages(Gpu));
    }

    [Fact]
    public async Task A_plugin_registers_at_the_kubelet_socket_and_the_pod_resources_API_shows_its_devices()
    {
        var resources = new PluginSocket(await RunHostAsync(), TimeProvider.System);
        var plugin = await ServeAsync(Path.Combine(Paths.DevicePlugins, "gpu.sock"), new() { Unhealthy = "a" });
        await RefusedAsync("v1alpha", Gpu, "gpu.sock", "supports v1beta1");
        await RefusedAsync("v1beta1", "cpu", "gpu.sock", "not an extended resource");
        await RefusedAsync("v1beta1", Gpu, "../gpu.sock", "device-plugins directory");
        await RegisterAsync("v1beta1", Gpu, "gpu.sock");
        await Eventually.HoldsAsync(() => Advertised(_rig.Host.Plugins) == (3, 2), "the devices are advertised");
        await DevicesOfAsync(_rig.AddPod("one", Gpus(1)));

        var list = await resources.CallAsync((c, o) => new Lister(c).ListAsync(new(), o), Eventually.Limit, Token);
        var device = Assert.Single(Assert.Single(list.Pods).Containers[0].Devices);
        Assert.Equal((Gpu, "b", 1L), (device.Resource, device.Ids[0], device.Topology.Nodes[0].Id));
        Assert.Equal(list.Pods[0], (await GetAsync("one")).Pod);
        await Assert.ThrowsAsync<DriverException>(() => GetAsync("other"));
        var all = await resources.CallAsync(
            (c, o) => new Lister(c).GetAllocatableResourcesAsync(new(), o),
            Eventually.Limit,
            Token
        );
        Assert.Equal(["b", "c"], all.Devices.SelectMany(d => d.Ids));

        await plugin.DisposeAsync();
        await Eventually.HoldsAsync(() => Advertised(_rig.Host.Plugins) == (9, 0), "nothing is allocatable");

        Task<PodDevicesResponse> GetAsync(string name) =>
            resources.CallAsync(
                (c, o) => new Lister(c).GetAsync(new() { Name = name, Namespace = "default" }, o),
                Eventually.Limit,
                Token
            );

        Task RegisterAsync(string version, string name, string endpoint) =>
            new PluginSocket(Path.Combine(Paths.DevicePlugins, "kubelet.sock"), TimeProvider.System).CallAsync(
                (c, o) =>
                    new Registration.RegistrationClient(c).RegisterAsync(
                        new()
                        {
                            Version = version,
                            ResourceName = name,
                            Endpoint = endpoint,
                        },
                        o
                    ),
                Eventually.Limit,
                Token
            );

        async Task RefusedAsync(string version, string name, string endpoint, string reason)
        {
            var error = await Assert.ThrowsAsync<DriverException>(() => RegisterAsync(version, name, endpoint));
            Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_socket_that_cannot_be_created_is_retried()
    {
        var (path, time) = (Path.Combine(Paths.Root, "blocked.sock"), _rig.Kubelet.Time);
        Directory.CreateDirectory(path);
        _rig.Start(stop =>
            SocketServer.RunAsync(path, new FakeDevicePlugin(), _ => { }, time, NullLoggerFactory.Instance, stop)
        );

        Directory.Delete(path);
        time.Advance(TimeSpan.FromSeconds(30));
        await DeviceRig.UntilListeningAsync(path);
    }

    // HttpClient cannot send such a header, so the test writes the HTTP/2 frames itself.
    [Fact]
    public async Task A_Go_client_may_send_the_socket_path_as_its_authority()
    {
        const byte headersFrame = 1,
            resetFrame = 3,
            settingsFrame = 4;
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(await RunHostAsync()), Token);
        await using var stream = new NetworkStream(socket);
        byte[] headers = [0x82, 0x86, 0x84, 0x41, 13, .. "/kubelet.sock"u8]; // GET, http, /, :authority
        byte[] settings = [0, 0, 0, settingsFrame, 0, 0, 0, 0, 0];
        byte[] request = [0, 0, (byte)headers.Length, headersFrame, 5, 0, 0, 0, 1, .. headers];
        await stream.WriteAsync((byte[])[.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. settings, .. request], Token);

        var frame = new byte[9];
        while (frame[3] is not (headersFrame or resetFrame))
        {
            await stream.ReadExactlyAsync(frame, Token);
            await stream.ReadExactlyAsync(new byte[frame[2]], Token);
        }

        Assert.Equal(headersFrame, frame[3]);
    }

    private static ResourceRequirements Gpus(int count) => new() { Limits = new() { [Gpu] = $"{count}" } };

    private static (long Capacity, long Allocatable) Advertised(DevicePluginRegistry registry)
    {
        var status = new Api.Models.Core.V1.NodeStatus
        {
            Capacity = new() { [Gpu] = "9" },
            Allocatable = new() { [Gpu] = "9" },
        };
        registry.Advertise(status);
        return (status.Capacity[Gpu].LongValue, status.Allocatable[Gpu].LongValue);
    }

    private async Task<string> RunHostAsync()
    {
        var resources = Path.Combine(Paths.PodResources, "kubelet.sock");
        _rig.Start(stop => _rig.Host.RunAsync(() => _rig.Pods, stop));
        await DeviceRig.UntilListeningAsync(Path.Combine(Paths.DevicePlugins, "kubelet.sock"));
        await DeviceRig.UntilListeningAsync(resources);
        return resources;
    }

    private Task<DeviceRig.Background> ServeAsync(string path, FakeDevicePlugin plugin) =>
        _rig.ServeAsync(path, plugin, server => server.MapGrpcService<FakeDevicePlugin>());

    private async Task<FakeDevicePlugin> ConnectAsync(FakeDevicePlugin plugin)
    {
        var path = Path.Combine(Paths.Root, $"{Guid.NewGuid()}.sock");
        await ServeAsync(path, plugin);
        await _rig.OfferAsync("DevicePlugin", Gpu, "v1beta1", path);
        await Eventually.HoldsAsync(() => _rig.Host.Plugins.Find(Gpu) is not null, "the plugin lists its devices");
        return plugin;
    }

    private async Task<string> DevicesOfAsync(Pod pod, bool isRunning = false)
    {
        Assert.True(await _rig.TryPrepareAsync(pod, isRunning));
        return (await _rig.ConfigureAsync(pod)).Envs.Single(variable => variable.Key == "IDS").Value;
    }
}
