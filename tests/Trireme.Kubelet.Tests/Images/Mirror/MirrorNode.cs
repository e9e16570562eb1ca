using System.Collections.Concurrent;
using System.Net;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Cluster;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Registries;
using Trireme.Component.Checkpoints;
using Trireme.Component.Metrics;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Images;
using Trireme.Kubelet.Images.Mirror;
using Trireme.Kubelet.Objects;
using Trireme.Kubelet.Server;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Containerd;
using Trireme.TestKit.Network;

namespace Trireme.Kubelet.Tests.Images.Mirror;

/// <summary>The parts of a kubelet that handle images, with a real containerd and a real TLS server.</summary>
internal sealed class MirrorNode(string name, TestApi api, ContainerdProcess containerd)
    : IPodObjects,
        IEventRecorder,
        IAsyncDisposable
{
    private static readonly TimeProvider s_time = TimeProvider.System;

    private Func<Task>? _stop;
    private ImageManager _images = null!;

    public CriClient Cri { get; } = new(containerd.Socket, s_time);

    public bool MayUsePeers { get; set; } = true;

    public int Port { get; } = FreePort.Next();

    public ConcurrentQueue<string> Events { get; } = new();

    public static async Task<MirrorNode> CreateAsync(string name, string zone, TestApi api, CertificateAuthority ca)
    {
        var node = new MirrorNode(name, api, await ContainerdProcess.StartAsync());
        Issue(node.PathOf(""), name, ca);
        api.Seed(NodeOf(name, zone, node.Port));
        await node.StartAsync();
        return node;
    }

    public static Node NodeOf(string name, string zone, int port = 1) =>
        new()
        {
            Metadata = new()
            {
                Name = name,
                Labels = new() { [WellKnownLabels.Zone] = zone },
            },
            Status = new()
            {
                Conditions = [new() { Type = "Ready", Status = "True" }],
                Addresses = [new() { Type = "InternalIP", Address = "127.0.0.1" }],
                DaemonEndpoints = new() { KubeletEndpoint = new() { Port = port } },
            },
        };

    /// <summary>Writes a node's certificates into a directory.</summary>
    public static void Issue(string directory, string name, CertificateAuthority ca)
    {
        PrivateFile.Write(Path.Combine(directory, "ca.crt"), ca.Pem.CertificatePem);
        foreach (var usage in new[] { CertificateUsage.Client, CertificateUsage.Server })
        {
            var pair = ca.Issue(
                new CertificateSpec(WellKnownUsers.NodePrefix + name, usage)
                {
                    Organizations = [WellKnownUsers.Nodes],
                    Addresses = [IPAddress.Loopback],
                }
            );
            PrivateFile.Write(Path.Combine(directory, $"{usage}.crt"), pair.CertificatePem);
            PrivateFile.Write(Path.Combine(directory, $"{usage}.key"), pair.PrivateKeyPem);
        }
    }

    public void SetRegistries(string yaml)
    {
        File.WriteAllText(RegistryFiles.SettingsPath(containerd.Machine), yaml);
        RegistryFiles.Write(containerd.Machine);
    }

    public string PathOf(string file) => Path.Combine(containerd.Directory, file);

    /// <summary>Starts or restarts it. No timeout can expire unless the test sets one.</summary>
    public async Task StartAsync(bool enabled = true, TimeSpan? registryTimeout = null, bool behindProxy = false)
    {
        await StopAsync();
        var machine = new MachineDirectory(containerd.Directory);
        var sharing = new ImageMirrorOptions(
            machine.ContainerdBlobs,
            machine.MirrorHosts,
            PathOf("Client.crt"),
            PathOf("Client.key"),
            PathOf("ca.crt")
        )
        {
            RegistryTimeout = registryTimeout ?? Eventually.Limit,
            RuntimeUsesProxy = behindProxy,
            PeerTimeout = Eventually.Limit,
            CheckPeriod = TimeSpan.FromMilliseconds(200),
        };
        var options = new KubeletOptions
        {
            NodeName = name,
            Address = "127.0.0.1",
            Port = Port,
            RootDirectory = containerd.Directory,
            TlsCertFile = PathOf("Server.crt"),
            TlsPrivateKeyFile = PathOf("Server.key"),
            EvictionThresholds = [],
            ImageGcHighThreshold = 1,
            ImageMirror = enabled ? sharing : null,
        };
        var metrics = new MetricsRegistry();
        var pulled = new PulledImages(new CheckpointStore(PathOf("records")), new CheckpointStore(PathOf("secrets")));
        var mirror = ImageMirror.Create(
            options,
            new(options),
            () => options.Address,
            Cri,
            api,
            pulled,
            this,
            metrics,
            s_time,
            NullLogger.Instance
        );
        _images = new ImageManager(Cri, this, pulled, this, s_time, 2, mirror, RegistryFiles.CredentialsPath(machine))
        {
            MayUsePeers = () => MayUsePeers,
        };
        var endpoints = new KubeletEndpoints(
            null!,
            null!,
            Cri,
            null!,
            null!,
            null!,
            metrics,
            metrics,
            () => null,
            s_time,
            null
        )
        {
            Mirror = mirror?.Endpoints,
        };
        var stop = new CancellationTokenSource();
        var server = await KubeletServer.StartAsync(
            options,
            new KubeletPaths(PathOf("kubelet"), PathOf("logs")),
            api,
            endpoints,
            NullLoggerFactory.Instance,
            s_time,
            stop.Token
        );
        var running = mirror?.RunAsync(
            () => [.. api.PeekAll<Pod>().Where(p => p.Spec!.NodeName == name)],
            _images.AdoptAsync,
            stop.Token
        );
        _stop = async () =>
        {
            await stop.CancelAsync();
            await (running ?? Task.CompletedTask);
            await server.DisposeAsync();
            mirror?.Dispose();
            stop.Dispose();
        };
    }

    public Task StopAsync() => Interlocked.Exchange(ref _stop, null)?.Invoke() ?? Task.CompletedTask;

    /// <summary>Binds a new pod to the node and gets its image.</summary>
    public async Task<ImageResult> PullAsync(
        string image,
        string tenant = "default",
        bool withSecret = false,
        Action<Pod>? configure = null
    )
    {
        var container = new Container { Name = "main", Image = image };
        var id = Guid.NewGuid().ToString();
        var pod = new Pod
        {
            Metadata = new()
            {
                Name = id,
                Uid = id,
                Namespace = tenant,
            },
            Spec = new()
            {
                NodeName = name,
                Containers = [container],
                ImagePullSecrets = withSecret ? [new() { Name = "login" }] : [],
            },
        };
        configure?.Invoke(pod);
        pod = api.Seed(pod);
        using var deadline = Eventually.Deadline();
        var result = await _images.EnsureAsync(pod, container, new(), deadline.Token);
        if (result.Image is not null)
        {
            pod.Status = new() { Phase = PodPhase.Running };
            api.Seed(pod);
        }

        return result;
    }

    public async Task UntilCopiedAsync(string image, string holder)
    {
        try
        {
            await Eventually.HoldsAsync(
                () => Events.Contains($"Image \"{image}\" has a copy on node {holder}"),
                "the image is copied"
            );
        }
        catch (TimeoutException)
        {
            Assert.Fail($"No copy on {holder}:\n{string.Join('\n', Events)}");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        Cri.Dispose();
        await containerd.DisposeAsync();
    }

    public void Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath = null
    ) => Events.Enqueue(message);

    public Task<Secret?> FindSecretAsync(Pod pod, string name, CancellationToken cancellationToken)
    {
        var registry = pod.Containers()[0].Image!.Split('/')[0];
        var password = pod.Namespace() == "default" ? RegistryProcess.Password : "wrong";
        var config = $$"""{"{{registry}}":{"username":"{{RegistryProcess.User}}","password":"{{password}}"} }""";
        return Task.FromResult<Secret?>(
            new()
            {
                Metadata = new()
                {
                    Name = name,
                    Namespace = pod.Namespace(),
                    Uid = "1",
                },
                Data = new() { [".dockercfg"] = Encoding.UTF8.GetBytes(config) },
            }
        );
    }

    public Task<ConfigMap?> FindConfigMapAsync(Pod pod, string name, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public Task<string> GetTokenAsync(
        Pod pod,
        string? audience,
        long expirationSeconds,
        CancellationToken cancellationToken
    ) => throw new NotSupportedException();

    public Task<IEnumerable<Service>> ServicesAsync(string @namespace, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public void Release(string podUid) { }
}
