using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Objects;
using Trireme.Kubelet.Plugins;
using Trireme.Kubelet.Volumes;
using Trireme.Kubelet.Volumes.Csi;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Csi;

namespace Trireme.Kubelet.Tests.Volumes;

/// <summary>The volumes of a kubelet, with a driver and the API; the kubelet can be restarted.</summary>
internal sealed class CsiRig : IEventRecorder, IAsyncDisposable
{
    public const string NodeName = "node-1";

    private readonly TempDirectory _directory = new();
    private CancellationTokenSource? _stop;
    private Task _running = Task.CompletedTask;
    private PodObjects? _objects;

    public CsiRig(string driverName = "test.trireme.dev")
    {
        Paths = new KubeletPaths(_directory["kubelet"], _directory["logs"]);
        Driver = new TestDriver(Paths.Root, driverName);
        Api.Seed(new Node { Metadata = new() { Name = NodeName, Labels = new() { ["rack"] = "1" } } });
        Declare(_ => { });
    }

    public TestApi Api { get; } = new();

    public KubeletPaths Paths { get; }

    public TestDriver Driver { get; }

    public VolumeHealth? Health { get; set; }

    public CsiHost Csi { get; private set; } = null!;

    public VolumeManager Volumes { get; private set; } = null!;

    public ConcurrentQueue<(string Reason, string Message)> Events { get; } = new();

    public Node Node => Api.Peek<Node>(null, NodeName)!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>Says how the driver wants to be called; unless changed, without attaching.</summary>
    public void Declare(Action<CSIDriverSpec> change, string? name = null)
    {
        var spec = new CSIDriverSpec { AttachRequired = false };
        change(spec);
        Api.Seed(new CSIDriver { Metadata = new() { Name = name ?? Driver.Name }, Spec = spec });
    }

    /// <summary>A claim, bound to the volume <c>pv-NAME</c>, whose handle is its name.</summary>
    public void Claim(string name, Action<PersistentVolumeSpec>? change = null)
    {
        var spec = new PersistentVolumeSpec { Csi = new CSIPersistentVolumeSource { Driver = Driver.Name, VolumeHandle = name } };
        change?.Invoke(spec);
        Api.AddClaim(name, spec);
    }

    /// <summary>A pod whose volume <c>data</c> is a claim.</summary>
    public Pod Pod(string name, string claim = "disk", Action<PodSpec>? change = null)
    {
        var pod = Pods.Make("main");
        pod.Metadata = new() { Name = name, Namespace = "default", Uid = "uid-" + name };
        pod.Spec!.NodeName = NodeName;
        pod.Spec.ServiceAccountName = "default";
        pod.Spec.Volumes = [new Volume { Name = "data", PersistentVolumeClaim = new() { ClaimName = claim } }];
        pod.Spec.Containers![0].VolumeMounts = [new VolumeMount { Name = "data", MountPath = "/data" }];
        change?.Invoke(pod.Spec);
        return Api.Seed(pod);
    }

    /// <summary>Starts the driver and the kubelet, and waits until they know each other.</summary>
    public async Task StartAsync()
    {
        await Driver.StartAsync();
        await RestartAsync();
        await Eventually.HoldsAsync(() => Csi.Drivers.Drivers.Any(d => d.Name == Driver.Name), "the driver is registered");
    }

    /// <summary>Another kubelet takes over, which knows only what is in the files.</summary>
    public async Task RestartAsync()
    {
        await StopAsync();
        var (time, loggers, store) = (TimeProvider.System, NullLoggerFactory.Instance, new CheckpointStore(Paths.Checkpoints));
        _objects = new PodObjects(Api, new InformerFactory(Api, loggers, time), store, new CheckpointStore(Paths.SecretCheckpoints), time, loggers);
        var watcher = new PluginWatcher(Paths, time, NullLogger<PluginWatcher>.Instance);
        Csi = new CsiHost(NodeName, Paths, watcher, Api, _objects, this, time, loggers);
        Csi.Attachments.Node = () => Node;
        var payload = new VolumePayload(_objects, () => new Dictionary<string, Trireme.Api.Quantity>());
        Volumes = new VolumeManager(Paths, payload, new PersistentVolumes(Api, store), 1L << 30, time, NullLogger<VolumeManager>.Instance) { Drivers = Csi.Volumes, Health = Health };
        _stop = new CancellationTokenSource();
        _running = Task.WhenAll(watcher.RunAsync(_stop.Token), Csi.RunAsync(_stop.Token));
    }

    /// <summary>Mounts and all that is in memory are gone.</summary>
    public async Task LosePowerAsync()
    {
        await StopAsync();
        await Driver.StopAsync();
        await Driver.LosePowerAsync();
        Directory.Delete(Paths.Memory, recursive: true);
    }

    /// <summary>Sets up a pod's volumes, and says where <c>data</c> lies.</summary>
    public async Task<string> MountAsync(Pod pod, CancellationToken? cancellationToken = null) => (await Volumes.MountAsync(pod, false, cancellationToken ?? Token)).Places["data"];

    public Task TearDownAsync(Pod pod) => Volumes.TearDownAsync(pod.Uid(), wholePod: true, Token);

    /// <summary>Writes the node's status, as the kubelet and the controller do together.</summary>
    public void Report(params string[] attached)
    {
        var node = Node;
        node.Status = new()
        {
            VolumesInUse = [.. Csi.Attachments.InUse()],
            VolumesAttached = [.. attached.Select(h => new AttachedVolume { Name = new CsiVolumeId(Driver.Name, h).UniqueName, DevicePath = "" })],
        };
        Api.Seed(node);
    }

    public void Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath = null) => Events.Enqueue((reason, message));

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        await Api.DisposeAsync();
        try
        {
            await Driver.DisposeAsync();
        }
        finally
        {
            LeftMounts.Release(_directory.Path);
            _directory.Dispose();
        }
    }

    private async Task StopAsync()
    {
        if (_stop is not null)
        {
            await _stop.CancelAsync();
            await _running;
            await Csi.DisposeAsync();
            await _objects!.DisposeAsync();
            _stop.Dispose();
            _stop = null;
        }
    }
}
