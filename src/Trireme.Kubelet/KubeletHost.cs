using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Certificates;
using Trireme.Component.Checkpoints;
using Trireme.Component.Fencing;
using Trireme.Component.Health;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Component.Mounts;
using Trireme.Component.Reachability;
using Trireme.Component.Resources;
using Trireme.Kubelet.Admission;
using Trireme.Kubelet.Backups;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Checkpoints;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Devices;
using Trireme.Kubelet.Disk;
using Trireme.Kubelet.Draining;
using Trireme.Kubelet.Eviction;
using Trireme.Kubelet.Fencing;
using Trireme.Kubelet.HealthChecks;
using Trireme.Kubelet.Images;
using Trireme.Kubelet.Images.Mirror;
using Trireme.Kubelet.Images.Providers;
using Trireme.Kubelet.Logs;
using Trireme.Kubelet.NodeStatus;
using Trireme.Kubelet.Objects;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Pleg;
using Trireme.Kubelet.Plugins;
using Trireme.Kubelet.Pods;
using Trireme.Kubelet.Probes;
using Trireme.Kubelet.Resizing;
using Trireme.Kubelet.Server;
using Trireme.Kubelet.Shutdown;
using Trireme.Kubelet.Status;
using Trireme.Kubelet.Streaming;
using Trireme.Kubelet.Variables;
using Trireme.Kubelet.Volumes;
using Trireme.Kubelet.Volumes.Certificates;
using Trireme.Kubelet.Volumes.Csi;
using Trireme.Kubelet.Volumes.Local;
using Trireme.Kubelet.Workers;

namespace Trireme.Kubelet;

/// <summary>
/// The node agent. It sees the pods that are bound to its node and makes the container runtime run them: the place where all parts
/// of the kubelet are put together.
/// </summary>
/// <remarks>
/// <code>
/// API ─ informer ─┐                        ┌─ VolumeManager, PodObjects (what pods refer to)
/// checkpoints ────┼─ PodManager ─ PodWorkers ─ PodSyncer ─┼─ PodRuntime ─ ICri (containerd)
/// manifest files ─┘                 ▲      └─ StatusManager ─ API
///                GenericPleg, ProbeManager, changed objects wake a pod's worker
/// </code>
/// It stops without touching a container; the next process finds them by their labels. Without any API server it goes on with what it knows.
/// </remarks>
public static class KubeletHost
{
    /// <summary>Runs a kubelet until cancelled.</summary>
    /// <param name="options">How it runs.</param>
    /// <param name="client">The API, as <c>system:node:NAME</c>.</param>
    /// <param name="streaming">Serves exec, attach and port-forward; null answers those with 501.</param>
    /// <param name="loggers">Receives what happens.</param>
    /// <param name="time">Clock.</param>
    /// <param name="cancellationToken">Stops the kubelet.</param>
    /// <param name="cri">The runtime; null connects to that of the options.</param>
    /// <exception cref="IOException">A port or a directory cannot be had.</exception>
    public static async Task RunAsync(
        KubeletOptions options,
        IApiClient client,
        Func<ICri, IStreamingEndpoints?>? streaming,
        ILoggerFactory loggers,
        TimeProvider time,
        CancellationToken cancellationToken,
        ICri? cri = null)
    {
        using var ownRuntime = cri is null ? new CriClient(options.ContainerRuntimeEndpoint, time) : null;
        cri ??= ownRuntime!;
        var random = new Random();
        Directory.CreateDirectory(options.RootDirectory);
        var paths = new KubeletPaths(MountPoints.RealPath(Path.GetFullPath(options.RootDirectory)), options.PodLogDirectory) { TranslateHostPath = options.TranslateHostPath };
        Directory.CreateDirectory(paths.Pods);
        Directory.CreateDirectory(paths.PodLogs);
        Directory.CreateDirectory(paths.Memory);
        if (options.PodManifestPath is { } folder && !File.Exists(folder))
        {
            Directory.CreateDirectory(folder);
        }

        if (!MountPoints.IsMountPoint(paths.Memory))
        {
            Linux.MountMemory(paths.Memory, "mode=700");
        }

        var log = loggers.CreateLogger(typeof(KubeletHost));

        // What the machine is, and what pods may use of it.
        var machine = new Machine(paths.Root);
        var starvation = new CpuStarvation(Cgroup.Root, time);
        var disk = new DiskHealth(paths.Root, time);
        var store = new CheckpointStore(paths.Checkpoints) { WriteFailed = disk.OnWriteFailed };
        var checkpoints = new PodCheckpoints(store, loggers.CreateLogger<PodCheckpoints>());
        var hugePages = new HugePages();
        var cgroups = new CgroupManager(options.CgroupRoot, loggers.CreateLogger<CgroupManager>(), options.PodMaxPids) { HugePages = hugePages };
        var budget = new NodeAllocatable(options, hugePages.SubtractFrom(machine.Capacity), cgroups, checkpoints.Load(), time);
        var node = new NodeStatusBuilder(options, machine, budget) { HugePages = hugePages };
        var allocatable = node.Allocatable();
        var oomGroups = new OomGroupKiller(cgroups, time);
        ownRuntime?.AmendStatus = oomGroups.Amend;

        // What pods refer to.
        var informers = new InformerFactory(client, loggers, time);
        var events = new EventRecorder(client, "kubelet", options.NodeName, loggers.CreateLogger<EventRecorder>(), time);
        var secrets = new CheckpointStore(paths.SecretCheckpoints);
        PodObjects.RemoveOldSecrets(store);
        var credentials = SealedStore(options, paths, log) ?? secrets;
        await using var objects = new PodObjects(client, informers, store, credentials, time, loggers)
        {
            TokenKeyFile = options.ServiceAccountKeyFile,
        };
        using var podCertificates = new PodCertificates(client, credentials, events, time, uid => objects.Changed?.Invoke(uid));
        using var trustBundles = new TrustBundles(client, store, time, loggers, uid => objects.Changed?.Invoke(uid));
        objects.Released += podCertificates.Release;
        objects.Released += trustBundles.Release;

        // How a pod is run.
        var fencingState = options.FencingDirectory is { } shared ? new FencingFiles(shared, BootClock.ReadBootId()) : null;
        var namespaces = fencingState is null ? null : informers.For<Api.Models.Core.V1.Namespace>().Indexer;
        var fenced = new FencedPods(
            fencingState, store, name => namespaces?.Get(null, name)?.Metadata, BootClock.Now, time,
            loggers.CreateLogger<FencedPods>());
        using var http = new HttpActions();
        var probeMetrics = new MetricsRegistry();
        var freezer = new PodFreezer(Cgroup.Root, store, time);
        await using var probes = new ProbeManager(new Prober(cri, http, time), events, time) { Counts = new ProbeCounts(probeMetrics), IsStarved = () => starvation.IsStarved() || freezer.IsFreezing };
        var metrics = new MetricsRegistry();
        var pulled = new PulledImages(store, secrets);
        bool IsOn(FailoverSwitch setting) => setting.IsOn(namespaces?.Get(null, FailoverSwitches.NamespaceName)?.Metadata);
        var diskSpace = new DiskSpace(options.ScratchFiles, time);
        var diskBudget = new DiskBudget(options) { Logger = log, SpaceWithoutScratchOf = diskSpace.Of };
        using var mirror = ImageMirror.Create(
            options, diskBudget, () => node.HostIPs[0], ownRuntime, client, pulled, events, metrics, time, log);
        var images = new ImageManager(cri, objects, pulled, events, time, options.MaxParallelImagePulls, mirror, options.RegistryCredentialsFile)
        {
            MayUsePeers = () => IsOn(FailoverSwitch.PeerImages),
            Providers = options.CredentialProviderConfigFile is { Length: > 0 } providers
                ? new CredentialProviders(providers, options.CredentialProviderDirectory, client, objects, events, time, log)
                : null,
        };
        var dns = new PodDns(options.ClusterDns, options.ClusterDomain, options.ResolvConf);
        var users = new UserNamespaces(paths);
        var logLinks = new LogLinks(options.ContainerLogDirectory, loggers.CreateLogger<LogLinks>());
        var persistent = new PersistentVolumes(client, store) { NodeName = options.NodeName };
        var monitor = new RuntimeMonitor(cri, time, loggers.CreateLogger<RuntimeMonitor>()) { SandboxImage = options.SandboxImage, IsStarved = starvation.IsStarved };
        var plugins = new PluginWatcher(paths, time, loggers.CreateLogger<PluginWatcher>());
        await using var devices = new DeviceHost(options.NodeName, paths, plugins, client, events, time, loggers);
        node.DevicePlugins = devices.Plugins;
        var configs = new RuntimeConfigFactory(paths, dns, cgroups, new EnvironmentBuilder(objects, () => allocatable), users, machine.MemoryBytes, options.SeccompDefault)
        {
            Devices = devices,
            Restrictions = new MountRestrictions(persistent, () => monitor.Version),
        };
        var podRuntime = new PodRuntime(
            cri, configs, images, new LifecycleHooks(cri, http, time), probes, cgroups, users, logLinks, events, new RuntimeClasses(client, store), time,
            loggers.CreateLogger<PodRuntime>())
        {
            Fencing = fenced,
        };
        await using var csi = new CsiHost(options.NodeName, paths, plugins, client, objects, events, time, loggers);
        var volumeHealth = new VolumeHealth(events, time) { Abnormal = () => csi.Upkeep.Abnormal, IsPaused = () => options.IsAutomationPaused() || !IsOn(FailoverSwitch.VolumeRemounts) };
        var quotas = new VolumeQuotas(new ProjectQuotas(paths.LocalVolumes), events);
        var directories = new LocalVolumeDirectories(paths.LocalVolumes, diskBudget) { Quotas = quotas };
        var localVolumes = new LocalVolumeProvisioner(
            options.NodeName, directories, persistent, client, informers, events, time, loggers.CreateLogger<LocalVolumeProvisioner>(), AllocatedIn);
        long AllocatedIn(string path) => DiskUsage.AllocatedIn(path, time.GetUtcNow()).Bytes;
        var volumes = new VolumeManager(
            paths, new VolumePayload(objects, () => allocatable) { Certificates = podCertificates, TrustBundles = trustBundles },
            persistent, allocatable[Api.Models.Core.V1.ResourceName.Memory].LongValue, time, loggers.CreateLogger<VolumeManager>())
        {
            Drivers = csi.Volumes,
            Health = volumeHealth,
            Local = new LocalVolumeMounts(paths, events) { Sizes = new(quotas, directories, paths, localVolumes.Find) },
        };
        var statuses = new StatusManager(client, checkpoints, time, loggers.CreateLogger<StatusManager>());
        var allocations = new Allocations(store, loggers.CreateLogger<Allocations>());
        var admission = new PodAdmission(node.NewNode(), allocatable, new Sysctls(options.AllowedUnsafeSysctls), new AppArmor(), client, statuses, allocations)
        {
            CurrentAllocatable = node.Allocatable,
        };
        var resizes = new PodResizes(admission, allocations, events, time);
        var services = informers.For<Api.Models.Core.V1.Service>().Indexer;
        var syncer = new PodSyncer(
            cri, podRuntime, volumes, admission, resizes, new ContainerResizer(cri, cgroups, configs), probes,
            statuses, cgroups, objects, paths, () => node.HostIPs, () => monitor.NetworkProblem, events, time,
            loggers.CreateLogger<PodSyncer>())
        {
            Devices = devices,
            Drain = new(client, services.List, name => namespaces?.Get(null, name)?.Metadata, pod => new PodTraffic(() => cgroups.ProcessesOf(pod.Uid())), time),
            HasSandboxImage = () => monitor.HasSandboxImage,
        };
        await using var workers = new PodWorkers(syncer, time, options.SyncFrequency, random, loggers.CreateLogger<PodWorkers>());
        probes.Changed = workers.Wake;
        objects.Changed = workers.Wake;
        resizes.Changed = workers.Wake;
        devices.WakePod = workers.Wake;
        csi.Volumes.Wake = workers.Wake;
        volumeHealth.Wake = workers.Wake;
        admission.Preempt = (pod, reason) =>
        {
            events.Event(pod, "Warning", reason.Reason, reason.Message);
            workers.Kill(pod, null, reason, removed: false);
        };

        // Which pods.
        var staticPods = options.PodManifestPath is { } manifests
            ? new StaticPods(manifests, options.NodeName, problem => events.OfNode(options.NodeName, "Warning", "InvalidManifest", problem), loggers.CreateLogger<StaticPods>())
            : null;
        var bound = informers.Filtered<Api.Models.Core.V1.Pod>(null, new ListOptions { FieldSelector = $"spec.nodeName={options.NodeName}" });
        var testPod = new TestPod(cri, cgroups.AllPods.Name, options.SandboxImage);
        var pods = new PodManager(
            options.NodeName, client, bound, staticPods, checkpoints, workers, statuses, new PodTraces(cri, paths, cgroups) { TestPodUid = () => testPod.Uid }, time,
            loggers.CreateLogger<PodManager>());
        statuses.MirrorOf = pods.MirrorOf;
        admission.Pods = () => pods.Lasting;
        budget.Pods = () => (pods.ApiSeen, pods.Pods);
        pods.Sweep = objects.Sweep;
        fenced.Wake = workers.Wake;
        fenced.Pods = () => pods.Pods;
        fenced.IsGone = uid => pods.IsOver(uid) && cgroups.Processes(uid) is null or 0;
        var pleg = new GenericPleg(cri, pods.OnRuntimeChanged, options.PlegRelistPeriod, time, loggers.CreateLogger<GenericPleg>());

        // Keeping the machine in order.
        var containerCollector = new ContainerGarbageCollector(cri, time, loggers.CreateLogger<ContainerGarbageCollector>())
        {
            Addresses = options.AddressLeaseDirectory is { } leases ? new(leases) : null,
        };
        var imageCollector = new ImageGarbageCollector(
            cri, options.ImageGcHighThreshold, options.ImageGcLowThreshold, time, loggers.CreateLogger<ImageGarbageCollector>())
        {
            TrimCopies = () => mirror?.Trim(),
            SpaceOf = diskSpace.Of,
        };
        diskBudget.Register(DiskUse.UnusedImages, imageCollector);
        diskBudget.Register(DiskUse.Trash, localVolumes.Trash);
        diskBudget.Register(DiskUse.RotatedLogs, new RotatedLogs(paths.PodLogs, log));
        if (mirror is not null)
        {
            diskBudget.Register(DiskUse.ImageCopies, mirror);
        }

        var logManager = new ContainerLogManager(
            cri, logLinks, options.ContainerLogMaxSize, options.ContainerLogMaxFiles, time, loggers.CreateLogger<ContainerLogManager>());
        var signals = new NodeSignals(machine, cri) { SpaceOf = diskSpace.Of };
        disk.FindImageDisk = () => signals.ImageDisk;
        var diskUsage = new DiskUsage(cri, paths, persistent);
        var eviction = new EvictionManager(
            options,
            signals,
            cgroups,
            diskUsage,
            Running,
            (pod, grace, reason) => workers.Kill(pod, grace, reason, removed: false),
            pods.HasEnded,
            new DiskReclaimer(containerCollector, imageCollector, pods.HasEnded)
            {
                MakeRoomAsync = stop => diskBudget.MakeRoomAsync(DiskUse.Workloads, paths.Root, 0, stop),
            },
            events,
            time,
            loggers.CreateLogger<EvictionManager>());
        var urgent = new UrgentEviction(eviction, cgroups, () => pods.Pods, time);
        var suspension = syncer.Suspension = new PodSuspension(options, client, time, log)
        {
            Pods = () => [.. pods.Pods.Where(p => !HasStopped(p.Uid()))],
            HasListedPods = () => pods.ApiSeen,
            Interrupt = workers.Interrupt,
            Wake = workers.Wake,
            Fail = (pod, grace) => workers.Kill(pod, grace, NodeShutdown.Termination, removed: false),
        };
        var shutdown = new NodeShutdown(
            options,
            () => [.. pods.Pods.Where(p => workers.StateOf(p.Uid()) is PodWorkState.Syncing or PodWorkState.Terminating)],
            (pod, grace, reason) => workers.Kill(pod, grace, reason, removed: false),
            pod => workers.Kill(pod, null, null, removed: true), // as it is wanted all the same, it begins anew
            HasStopped,
            events,
            time,
            loggers.CreateLogger<NodeShutdown>())
        {
            ArePodsSuspended = () => suspension.IsActive,
        };
        var shutdownWatch = new ShutdownWatch(options.SystemBus, options.LogindConfiguration, shutdown, time, loggers.CreateLogger<ShutdownWatch>());
        admission.Hindrance = pod => shutdown.Refusal ?? eviction.Refuse(pod);
        syncer.Drain.IsUrgent = pod => shutdown.Refusal is not null || pods.Find(pod.Uid()) is null;
        ownRuntime?.Starts.FindPod = pods.Find;

        IReadOnlyList<Api.Models.Core.V1.Pod> Running() => [.. pods.Pods.Where(p => workers.StateOf(p.Uid()) == PodWorkState.Syncing)];

        // A volume that is still in use could not follow its pod.
        bool HasStopped(string uid) => (pods.HasEnded(uid) || workers.StateOf(uid) is null) && !csi.Volumes.Holds(uid);

        // The node itself.
        KubeletConditions Problems() => new(
            Join(monitor.RuntimeProblem is { } r ? $"container runtime not ready: {r}" : null,
                monitor.NetworkProblem is { } n ? $"container runtime network not ready: {n}" : null,
                pleg.Unhealthy,
                shutdown.Problem),
            eviction.MemoryPressure,
            eviction.DiskPressure,
            eviction.PidPressure,
            disk.Failure);
        var nodeStatus = new NodeStatusManager(
            options, client, informers, cri, monitor, node, Problems, time, loggers.CreateLogger<NodeStatusManager>())
        {
            VolumesInUse = csi.Attachments.InUse,
        };
        (csi.Attachments.Changed, csi.Attachments.Node) = (nodeStatus.Wake, () => nodeStatus.Node);
        devices.WakeNode = nodeStatus.Wake;
        monitor.Changed = nodeStatus.Wake;
        eviction.Changed = nodeStatus.Wake;
        shutdown.Changed = nodeStatus.Wake;
        admission.Node = () => nodeStatus.Node;
        var runtimeHealth = new RuntimeHealth(ownRuntime?.Starts ?? new(time), testPod.RunAsync, time, log)
        {
            IsSaturated = () => starvation.IsStarved() | RuntimeHealth.IsUnderPressure(),
        };
        var reporter = new NodeProblemReporter(options.NodeName, client, time, log);
        var nodeHealth = new NodeHealth(disk, runtimeHealth, volumeHealth, statuses, cgroups, reporter, time, log)
        {
            IsRuntimeSilent = () => monitor.IsSilent || pleg.Unhealthy is not null,
            DiskChanged = nodeStatus.Wake,
        };
        var lease = new NodeLease(
            client, options.NodeName, options.NodeLeaseRenewInterval, options.NodeLeaseDuration, time, loggers.CreateLogger<NodeLease>())
        {
            IsStarved = starvation.IsStarved,
        };
        var verdicts = new VerdictFile(VerdictFile.DefaultPath, time);
        var side = new SideFile(SideFile.DefaultPath, time);
        var isolation = new IsolationView
        {
            VolumeUsers = csi.Volumes.Lost.Users,
            FindPod = pods.Find,
            HasListedPods = () => pods.ApiSeen,
            FindNamespace = name => namespaces?.Get(null, name)?.Metadata,
            HasLostVolume = csi.Volumes.Lost.HasAny,
            Silence = () => lease.Silence,
            UnreachableHosts = () => verdicts.Current.UnreachableHosts,
            CephMonitors = options.CephMonitors,
            Standing = () => side.Current,
            CannotStopPods = () => nodeStatus.Node is { } own && IsolationView.IsBroken(own),
        };
        var isolated = new IsolatedPods(options.NodeName, isolation, cgroups, secrets, client, events, time, loggers.CreateLogger<IsolatedPods>())
        {
            PauseProbes = probes.PauseAsync,
            Wake = workers.Wake,
        };
        isolated.Recover();
        podRuntime.Isolation = isolated;

        // Its doors.
        ProcessMetrics.AddTo(metrics);
        ProcessMetrics.AddVersion(metrics, Api.ProductVersion.Full);
        CertificateMetrics.AddTo(metrics, options.TlsCertFile, options.ClientCaFile);
        metrics.Gauge("kubelet_node_name", "The node's name. The count is always 1.", "node").With(options.NodeName).Set(1);
        var running = metrics.Gauge("kubelet_running_pods", "Number of pods that have a running pod sandbox").With();
        var containers = metrics.Gauge("kubelet_running_containers", "Number of containers currently running", "container_state").With("running");
        metrics.OnScrape(() =>
        {
            running.Set(pleg.Pods.Count);
            containers.Set(pleg.RunningContainers);
        });
        await using var quiescer = new Quiescer(pods.Find, cgroups.PodCgroup, cri, freezer, new HookRunner(cri, store, events), time);
        var usage = new UsageReader(options.NodeName, cri, cgroups, machine, time);
        var volumeMetrics = new VolumeMetrics(metrics, persistent, paths, time) { OfDrivers = () => csi.Upkeep.Usage, DirectoryOf = volumes.Local.DirectoryOf, Quotas = quotas };
        var filling = new LocalVolumeFilling(persistent, paths, events, time);
        volumeMetrics.Counted = () => filling.Check(Running(), claim => volumeMetrics.LastCount(claim)?.Figures);
        var endpoints = new KubeletEndpoints(
            pods, statuses, cri, new ContainerLogReader(new LogDirectory(paths.PodLogs), time),
            usage, machine, metrics, probeMetrics, () => pleg.Unhealthy, time,
            streaming?.Invoke(cri))
        {
            Mirror = mirror?.Endpoints,
            Summary = new StatsSummary(usage, cri, cgroups, machine, volumeMetrics, pods.Find, time),
            Backups = new BackupEndpoints(new VolumeEndpoints(new VolumeCopies(directories, paths, time)), quiescer),
            NodeLogs = options.ServesNodeLogs ? new NodeLogs("/var/log", options.ComponentLogDirectory) : null,
        };
        await using var server = await KubeletServer.StartAsync(options, paths, client, endpoints, loggers, time, cancellationToken);
        await using var health = options.HealthzPort == 0 ? null : await HealthServer.StartAsync(
            new HealthServerOptions { BindAddress = IPAddress.Loopback, Port = options.HealthzPort },
            [HealthCheck.Ping, new HealthCheck("pleg", () => pleg.Unhealthy)],
            [],
            metrics,
            loggers,
            time,
            cancellationToken);

        log.LogInformation("Kubelet of node {Node} started with runtime {Endpoint}", options.NodeName, options.ContainerRuntimeEndpoint);
        await Loops.RunTogetherAsync(
            cancellationToken,
            starvation.RunAsync,
            monitor.RunAsync,
            informers.RunAsync,
            events.RunAsync,
            objects.RunAsync,
            objects.FollowTokenKeyAsync,
            localVolumes.RunAsync,
            quiescer.RecoverAsync,
            new LocalVolumeExpansion(volumes.Local, paths, client, events, time, log)
            {
                Directories = new(directories, persistent, localVolumes.CapacityOf, AllocatedIn),
            }.RunAsync,
            new DiskForecast(diskBudget, paths.Root, problem => reporter.Set(Api.NodeProblems.DiskFilling, problem), time).RunAsync,
            plugins.RunAsync,
            stop => devices.RunAsync(() => pods.Pods.Where(pod => !pods.HasEnded(pod.Uid())), stop),
            csi.RunAsync,
            statuses.RunAsync,
            pods.RunAsync,
            fenced.RunAsync,
            isolated.RunAsync,
            pleg.RunAsync,
            nodeStatus.RunAsync,
            nodeStatus.ReconcileLabelsAsync,
            nodeHealth.RunAsync,
            lease.RunAsync,
            containerCollector.RunAsync,
            imageCollector.RunAsync,
            stop => mirror?.RunAsync(() => pods.Pods, images.AdoptAsync, stop) ?? Task.CompletedTask,
            logManager.RunAsync,
            volumeMetrics.RunAsync,
            eviction.RunAsync,
            stop => budget.RunAsync(events, stop),
            stop => oomGroups.RunAsync(uid => pods.Find(uid) is not null, stop),
            new MemoryGuard(options, machine, cgroups, urgent, time).RunAsync,
            new PidGuard(options, cgroups, urgent, time).RunAsync,
            new DiskGuard(options, paths.Root, signals, diskUsage, urgent, time, loggers.CreateLogger<DiskGuard>()).RunAsync,
            suspension.RunAsync,
            shutdownWatch.RunAsync);
        log.LogInformation("Kubelet of node {Node} is stopping; containers keep running", options.NodeName);
    }

    /// <summary>Where Secrets and tokens outlast a power cut; null when they are not to, or the key cannot be had.</summary>
    private static CheckpointStore? SealedStore(KubeletOptions options, KubeletPaths paths, ILogger log)
    {
        try
        {
            if (options.SecretsKeyFile is { } file)
            {
                return new CheckpointStore(paths.SealedCheckpoints, CheckpointKey.Of(Path.GetFullPath(file)));
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log.LogWarning("Secrets and tokens stay in memory, and after a power cut their pods wait for the API: {Reason}", e.Message);
        }

        // What lies there would not be kept up, nor removed with its pod.
        new CheckpointStore(paths.Root).Delete(Path.GetFileName(paths.SealedCheckpoints));
        return null;
    }

    private static string? Join(params ReadOnlySpan<string?> problems)
    {
        string? all = null;
        foreach (var problem in problems)
        {
            all = problem is null ? all : all is null ? problem : $"{all}, {problem}";
        }

        return all;
    }
}
