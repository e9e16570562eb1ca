using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Admission;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Checkpoints;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Devices;
using Trireme.Kubelet.Draining;
using Trireme.Kubelet.Images;
using Trireme.Kubelet.Logs;
using Trireme.Kubelet.Objects;
using Trireme.Kubelet.Probes;
using Trireme.Kubelet.Resizing;
using Trireme.Kubelet.Status;
using Trireme.Kubelet.Variables;
using Trireme.Kubelet.Volumes;
using Trireme.Kubelet.Workers;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Cri;

namespace Trireme.Kubelet.Tests.Workers;

/// <summary>A pod syncer on a fake runtime and clock: a test calls its steps itself, in any order.</summary>
internal sealed class SyncerRig : IPodObjects, ICgroupManager, IEventRecorder, IProber, IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly HttpActions _http = new();

    public SyncerRig(VolumeManager? volumes = null, Func<SyncerRig, DeviceHost>? devices = null, ConnectionDrain? drain = null, Func<FakeTimeProvider, TimeProvider>? hookTime = null)
    {
        Cri = new FakeCri(Time);
        Observed = ObservedCri.Of(Cri);
        Api = new TestApi(Time);
        Paths = new KubeletPaths(_directory["kubelet"], _directory["logs"]);
        Directory.CreateDirectory(Paths.PodLogs);
        Users = new UserNamespaces(Paths, _directory["etc"]);
        Probes = new ProbeManager(this, this, Time);
        Allocations = new Allocations(new CheckpointStore(Paths.Checkpoints), NullLogger<Allocations>.Instance);
        var images = new ImageManager(Cri, this, new PulledImages(new CheckpointStore(Paths.Checkpoints), new CheckpointStore(Paths.SecretCheckpoints)), this, Time, 2);
        var none = new Dictionary<string, Quantity>();
        var deviceHost = devices?.Invoke(this);
        var configs = new RuntimeConfigFactory(
            Paths, new PodDns(["10.96.0.10"], "cluster.local", "/none"), this, new EnvironmentBuilder(this, () => none), Users, 1L << 30) { Devices = deviceHost };
        var runtime = new PodRuntime(
            Cri, configs, images, new LifecycleHooks(Cri, _http, hookTime?.Invoke(Time) ?? Time), Probes, this, Users, new LogLinks(Links, NullLogger<LogLinks>.Instance),
            this, new RuntimeClasses(Api, new CheckpointStore(Paths.Checkpoints)), Time, NullLogger<PodRuntime>.Instance);
        volumes ??=
            new VolumeManager(Paths, new VolumePayload(this, () => none), new PersistentVolumes(Api, new CheckpointStore(Paths.Checkpoints)), 1L << 30, Time, NullLogger<VolumeManager>.Instance);
        Statuses = new StatusManager(Api, new PodCheckpoints(new CheckpointStore(Paths.Checkpoints), NullLogger<PodCheckpoints>.Instance), Time, NullLogger<StatusManager>.Instance);
        Admission = new PodAdmission(
            new Node { Metadata = new() { Name = "node-1" } },
            new Dictionary<string, Quantity> { ["cpu"] = "2", ["memory"] = "1Gi", ["pods"] = "3" },
            new Sysctls([]),
            new AppArmor(_directory["apparmor"]),
            Api,
            Statuses,
            Allocations);
        Resizes = new PodResizes(Admission, Allocations, this, Time);
        Syncer = new PodSyncer(
            Observed.Client, runtime, volumes, Admission, Resizes, new ContainerResizer(Cri, this, configs), Probes, Statuses, this,
            this, Paths, () => ["10.99.0.1"], () => NetworkProblem, this, Time, NullLogger<PodSyncer>.Instance) { Devices = deviceHost, Drain = drain };
    }

    public FakeTimeProvider Time { get; } = new(Pods.Noon);

    public FakeCri Cri { get; }

    public ObservedCri Observed { get; }

    public TestApi Api { get; }

    public KubeletPaths Paths { get; }

    public UserNamespaces Users { get; }

    public string Links => _directory["links"];

    public ProbeManager Probes { get; }

    public StatusManager Statuses { get; }

    public PodAdmission Admission { get; }

    public Allocations Allocations { get; }

    public PodResizes Resizes { get; }

    public PodSyncer Syncer { get; }

    public string? NetworkProblem { get; set; }

    public bool ProbesPass { get; set; } = true;

    public Dictionary<string, ConfigMap> ConfigMaps { get; } = [];

    public Dictionary<string, Secret> Secrets { get; } = [];

    public List<string> Events { get; } = [];

    public List<string> EventMessages { get; } = [];

    public string Token { get; set; } = "token";

    public PodStatus Status => Statuses.Get("uid-1")!;

    public ContainerStatus Main => Status.ContainerStatuses![0];

    public Task<SyncOutcome> SyncAsync(Pod pod) => Syncer.SyncPodAsync(pod, TestContext.Current.CancellationToken);

    public Task TerminateAsync(Pod pod, int grace = 30, WaitingReason? failure = null) =>
        Syncer.SyncTerminatingPodAsync(pod, TimeSpan.FromSeconds(grace), failure, TestContext.Current.CancellationToken);

    public Task<ConfigMap?> FindConfigMapAsync(Pod pod, string name, CancellationToken cancellationToken) => Task.FromResult(ConfigMaps.GetValueOrDefault(name));

    public Task<Secret?> FindSecretAsync(Pod pod, string name, CancellationToken cancellationToken) => Task.FromResult(Secrets.GetValueOrDefault(name));

    public Task<string> GetTokenAsync(Pod pod, string? audience, long expirationSeconds, CancellationToken cancellationToken) => Task.FromResult(Token);

    public Task<IEnumerable<Service>> ServicesAsync(string @namespace, CancellationToken cancellationToken) => Task.FromResult<IEnumerable<Service>>([]);

    public void Release(string podUid)
    {
    }

    public string PodCgroup(Pod pod) => "/kubepods/pod" + pod.Uid();

    public void EnsurePod(Pod pod, bool onlyGrow = false)
    {
    }

    public bool TryRemovePod(string podUid) => true;

    public IReadOnlyCollection<string> ListPods() => [];

    public long? MemoryWorkingSet(string podUid) => null;

    public long? Processes(string podUid) => null;

    public TimeSpan? CpuTime(string podUid) => null;

    public IReadOnlyDictionary<string, long> ContainerCounts(string podUid, string containerId) => new Dictionary<string, long>();

    public string? DirectoryOf(string podUid, string containerId, string controller) => null;

    public void Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath = null)
    {
        lock (Events)
        {
            Events.Add(reason);
            EventMessages.Add(message);
        }
    }

    public Task<ProbeAttempt> ProbeAsync(Probe probe, ProbeTarget target, CancellationToken cancellationToken) => Task.FromResult(new ProbeAttempt(ProbesPass, ""));

    public async ValueTask DisposeAsync()
    {
        await Probes.DisposeAsync();
        await Api.DisposeAsync();
        _http.Dispose();
        LeftMounts.Release(_directory.Path);
        _directory.Dispose();
    }
}
