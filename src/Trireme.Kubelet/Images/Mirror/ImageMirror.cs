using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Certificates;
using Trireme.Component.Checkpoints;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Disk;
using Trireme.Primitives;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>Wires and runs the parts by which nodes share images. See docs/concepts/image-mirror.md.</summary>
internal sealed class ImageMirror : IDisposable, IReclaimable
{
    private const string Folder = "image-mirror";

    private readonly ImageMirrorOptions _options;
    private readonly string _directory;
    private readonly PeerClient _peers;
    private readonly CopyStore _copies;
    private readonly Replicator _replicator;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private List<Pod> _active = [];

    private ImageMirror(
        KubeletOptions kubelet,
        DiskBudget budget,
        Func<string> address,
        CriClient cri,
        IApiClient client,
        PulledImages pulled,
        IEventRecorder events,
        MetricsRegistry metrics,
        TimeProvider time,
        ILogger log
    )
    {
        (_options, _time, _log) = (kubelet.ImageMirror!, time, log);
        try
        {
            Directory.Delete(_options.HostsDirectory, recursive: true);
        }
        catch (IOException)
        {
            // It does not exist, or the disk is read-only, which the kubelet must start to report.
        }

        var (node, root) = (kubelet.NodeName, Path.Combine(kubelet.RootDirectory, Folder));
        var files = new CheckpointStore(root);
        var blobs = new BlobStore(_options.ContentDirectory, Path.Combine(root, "blobs"));
        var trust = new NodeTrust(
            new CertificateFiles(_options.CertificateFile, _options.KeyFile, time, log),
            new CertificateAuthorityFile(_options.CaFile, time, log),
            time
        );
        var cluster = new ClusterView(client, node, 2 * _options.PeerTimeout, time);
        Records = new OwnRecords(node, files, time);
        _directory = kubelet.RootDirectory;
        _copies = new CopyStore(files, blobs, () => budget.SpareBytes(DiskUse.ImageCopies, _directory), time)
        {
            MakeRoomAsync = (needed, stop) => budget.MakeRoomAsync(DiskUse.ImageCopies, _directory, needed, stop),
        };
        _peers = new PeerClient(trust, _options.PeerTimeout, time);
        _replicator = new Replicator(trust, blobs, cluster, _peers, Report, _options.CheckPeriod, time);
        Endpoints = new MirrorEndpoints(node, trust, blobs, _copies, Records, cluster, _peers);
        Fallback = new RegistryFallback(
            new CopyFinder(node, Records, _copies, trust, cluster, _peers),
            new PeerPuller(_options, cri, pulled, _peers, () =>
                new Peer(node, new IPEndPoint(IPAddress.Parse(address()), kubelet.Port), SharesZone: true)
            ),
            Records,
            cri.CreatePullProgress(),
            events,
            metrics.Counter("trireme_image_mirror_pulls_total", "Attempts to pull from other nodes", "result"),
            _options.RegistryTimeout,
            time
        );

        var images = metrics.Gauge("trireme_image_mirror_images", "Pulled images in use on this node", "copied");
        var bytes = metrics.Gauge("trireme_image_mirror_bytes", "Size of the copies kept for other nodes").With();
        metrics.OnScrape(() =>
        {
            images.With("true").Set(_replicator.Count(copied: true));
            images.With("false").Set(_replicator.Count(copied: false));
            bytes.Set(_copies.Bytes);
        });

        // Not on the Node, where they would use up the rate limit of its other events.
        void Report(PodIdentity identity, string type, string reason, string message)
        {
            if (_active.Find(p => PodIdentity.Of(p) == identity) is { } pod)
            {
                events.Event(pod, type, reason, message);
            }
        }
    }

    public OwnRecords Records { get; }

    public MirrorEndpoints Endpoints { get; }

    public RegistryFallback Fallback { get; }

    /// <summary>Null if the mirror is off, which deletes its copies, or cannot start. Pods run either way.</summary>
    public static ImageMirror? Create(
        KubeletOptions kubelet,
        DiskBudget budget,
        Func<string> address,
        CriClient? cri,
        IApiClient client,
        PulledImages pulled,
        IEventRecorder events,
        MetricsRegistry metrics,
        TimeProvider time,
        ILogger log
    )
    {
        try
        {
            if (kubelet.ImageMirror is not null && cri is not null)
            {
                return new ImageMirror(kubelet, budget, address, cri, client, pulled, events, metrics, time, log);
            }

            new CheckpointStore(kubelet.RootDirectory).Delete(Folder);
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            events.OfNode(kubelet.NodeName, "Warning", "ImageMirrorFailed", $"The image mirror is off: {e.Message}");
        }

        return null;
    }

    /// <summary>Keeps the copies until cancelled.</summary>
    /// <param name="pods">The node's pods.</param>
    /// <param name="adopt">Records the images of a pod that started before the mirror did.</param>
    /// <param name="cancellationToken">Stops it.</param>
    public Task RunAsync(
        Func<IReadOnlyList<Pod>> pods,
        Func<Pod, CancellationToken, Task> adopt,
        CancellationToken cancellationToken
    ) => Loops.RunTogetherAsync(cancellationToken, stop => ReplicateAsync(pods, adopt, stop), TrimAsync);

    /// <summary>Deletes the copies that have expired or whose space is needed.</summary>
    public void Trim()
    {
        try
        {
            _copies.Trim();
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            _log.LogWarning("Failed to delete image copies: {Error}", e.Message);
        }
    }

    public Task<ReclaimableSpace> MeasureAsync(CancellationToken cancellationToken) =>
        Task.FromResult(new ReclaimableSpace(_directory, _copies.Bytes));

    // Copies have the largest reserve, so they are below it whenever another use is short.
    public Task FreeAsync(Func<bool> isEnough, CancellationToken cancellationToken)
    {
        Trim();
        return Task.CompletedTask;
    }

    public void Dispose() => _peers.Dispose();

    private async Task TrimAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Polling.NextAsync(TimeSpan.FromSeconds(5), _time, cancellationToken);
            try
            {
                await _copies.TrimAsync(cancellationToken);
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                _log.LogWarning("Failed to delete image copies: {Error}", e.Message);
            }
        }
    }

    private async Task ReplicateAsync(
        Func<IReadOnlyList<Pod>> pods,
        Func<Pod, CancellationToken, Task> adopt,
        CancellationToken cancellationToken
    )
    {
        var adopted = new HashSet<string>(StringComparer.Ordinal);
        while (true)
        {
            await Records.Changed.WaitAsync(Polling.Align(_options.CheckPeriod), cancellationToken);
            try
            {
                _active = pods().Where(p => p.IsActive() && !p.IsStatic()).ToList();
                adopted.IntersectWith(_active.Select(p => p.Uid()));
                foreach (
                    var pod in _active.Where(p => p.Status?.Phase == PodPhase.Running && !adopted.Contains(p.Uid()))
                )
                {
                    await adopt(pod, cancellationToken);
                    adopted.Add(pod.Uid());
                }

                await _replicator.ReconcileAsync(Records.Renew(_active), cancellationToken);
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                _log.LogWarning("Failed to copy images to other nodes: {Error}", e.Message);
            }
        }
    }
}
