using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Component.Reachability;
using Trireme.Primitives;

namespace Trireme.Proxy.Detection;

/// <summary>Connects the failure detector to the API, the disk, the log and the metrics.</summary>
internal sealed class DetectorHost : IDisposable
{
    private static readonly TimeSpan s_refreshInterval = TimeSpan.FromSeconds(2);

    private readonly ProxyOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly ISharedInformer<Node> _nodes;
    private readonly ISharedInformer<EndpointSlice> _slices;
    private readonly ProbeSockets _sockets;
    private readonly PeerReporter _reporter;
    private readonly Channel<Change> _verdicts = Channel.CreateUnbounded<Change>();
    private readonly string? _savedPath;

    public DetectorHost(
        ProxyOptions options,
        IInformerFactory informers,
        IApiClient asNode,
        TimeProvider time,
        ILogger logger
    )
    {
        (_options, _time, _logger) = (options, time, logger);
        (_nodes, _slices) = (informers.For<Node>(), informers.For<EndpointSlice>());
        _savedPath = options.StateFolder is { } folder ? Path.Combine(folder, "probed-peers") : null;
        _sockets = new ProbeSockets(
            new IPEndPoint(Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any, Ports.PeerProbes),
            peer => (new IPEndPoint(peer.Address, Ports.PeerProbes), new IPEndPoint(peer.Address, Ports.Kubelet))
        );
        var detector = new FailureDetector(options.NodeName, ReadSaved(), _sockets);
        detector.VerdictChanged += (peer, verdict) => _verdicts.Writer.TryWrite(new(peer, verdict, null));
        detector.PathVerdictChanged += (peer, path) => _verdicts.Writer.TryWrite(new(peer, path.Verdict, path.Network));
        Detector = new DetectorThread(detector, _sockets, time);
        Pod = new ProbePod(options, _sockets);
        _reporter = new PeerReporter(options.NodeName, asNode, _nodes, () => Detector.View.Reported, time, logger);
        Detector.Changed += _reporter.Wake;
    }

    public DetectorThread Detector { get; }

    public ProbePod Pod { get; }

    public required EndpointAvoidance Avoidance { get; init; }

    public AddressVerdicts Verdicts() => Avoidance.VerdictsOf(Detector.View);

    public bool IsIsolated() => Detector.View.IsIsolated(name => _nodes.Indexer.Get(null, name)?.IsReady() != false);

    public Task RunAsync(MetricsRegistry metrics, CancellationToken cancellationToken) =>
        Loops.RunTogetherAsync(
            cancellationToken,
            Detector.RunAsync,
            _reporter.RunAsync,
            FollowNodesAsync,
            ConfirmOwnEndpointsAsync,
            WriteFilesAsync,
            stop => RecordVerdictsAsync(metrics, stop)
        );

    public void Dispose()
    {
        _sockets.Dispose();
        Pod.Dispose();
    }

    private static string StateOf(PeerStatus status) =>
        status switch
        {
            { Verdict: Verdict.Unreachable } => "unreachable",
            { Verdict: Verdict.Recovering } => "recovering",
            { IsAvoided: true } => "partial",
            { IsCovered: false } => "unknown",
            { AnswersProbes: false } => "kubelet_only",
            _ => "reachable",
        };

    private static void Share(AddressVerdicts verdicts)
    {
        if (!verdicts.IsEmpty)
        {
            AtomicFile.Write(VerdictFile.DefaultPath, Encoding.UTF8.GetBytes(verdicts.ToString()), durable: false);
        }
        else if (File.Exists(VerdictFile.DefaultPath))
        {
            File.Delete(VerdictFile.DefaultPath);
        }
    }

    private List<PeerStatus> ReadSaved()
    {
        try
        {
            return File.Exists(_savedPath) ? SavedPeers.Parse(File.ReadAllText(_savedPath)) : [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _logger.LogWarning("Failed to read the saved peers, waiting for the API: {Reason}", e.Message);
            return [];
        }
    }

    private async Task FollowNodesAsync(CancellationToken cancellationToken)
    {
        var changed = new Wakeup(_time);
        _nodes.AddEventHandler(
            new ResourceEventHandler<Node>(
                node => WakeIf(Peer.IsMachine(node)),
                (before, after) => WakeIf(Peer.Differs(before, after)),
                node => WakeIf(Peer.IsMachine(node))
            )
        );
        await _nodes.WaitForSyncAsync(cancellationToken);
        while (true)
        {
            Detector.SetPeers(
                Peer.Among(_nodes.Indexer.List(), _options.NodeName, _options.ClusterCidr, _options.PodNetwork)
            );
            await Task.Delay(TimeSpan.FromMilliseconds(PeerTracker.ProbeInterval), _time, cancellationToken);
            await changed.WaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);
        }

        void WakeIf(bool matters)
        {
            if (matters)
            {
                changed.Call();
            }
        }
    }

    private async Task ConfirmOwnEndpointsAsync(CancellationToken cancellationToken)
    {
        await OwnEndpoints.WaitUntilCurrentAsync(_options, _slices, _time, cancellationToken);
        Detector.ConfirmOwnEndpoints();
    }

    private async Task WriteFilesAsync(CancellationToken cancellationToken)
    {
        var changed = new Wakeup(_time);
        Detector.Changed += changed.Call;
        DetectorView? saved = null;
        string? lastError = null;
        while (true)
        {
            var view = Detector.View;
            var error = _sockets.ListenError is { } reason ? $"UDP port {Ports.PeerProbes}: {reason}" : null;
            try
            {
                Share(Avoidance.VerdictsOf(view));
                if (_savedPath is not null && !ReferenceEquals(view, saved))
                {
                    AtomicFile.Write(_savedPath, Encoding.UTF8.GetBytes(SavedPeers.Format(view.Peers)), durable: false);
                    saved = view;
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                error = e.Message;
            }

            if (error is not null && error != lastError)
            {
                _logger.LogWarning("The failure detector is degraded, will retry: {Reason}", error);
            }

            lastError = error;
            await changed.WaitAsync(Polling.Align(s_refreshInterval), cancellationToken);
        }
    }

    private async Task RecordVerdictsAsync(MetricsRegistry metrics, CancellationToken cancellationToken)
    {
        var unreachable = metrics
            .Counter("trireme_peer_unreachable_total", "Times that this node declared another unreachable")
            .With();
        var peers = metrics.Gauge("trireme_peers", "Other nodes, by their state in the failure detector", "state");
        metrics.OnScrape(() =>
        {
            var byState = Detector.View.Peers.ToLookup(StateOf);
            string[] states = ["reachable", "kubelet_only", "unknown", "partial", "recovering", "unreachable"];
            foreach (var state in states)
            {
                peers.With(state).Set(byState[state].Count());
            }
        });
        await foreach (var (peer, verdict, path) in _verdicts.Reader.ReadAllAsync(cancellationToken))
        {
            if (verdict == Verdict.Unreachable)
            {
                Avoidance.Record(Detector.View, peer, path);
            }

            var subject = path is null ? peer.Name : $"{peer.Name} ({path})";
            switch (verdict)
            {
                case Verdict.Unreachable when path is not null:
                    _logger.LogWarning(
                        "Peer {Node} answers, but {Network} is unreachable: avoiding the endpoints there",
                        peer.Name,
                        path
                    );
                    break;
                case Verdict.Unreachable:
                    unreachable.Increment();
                    _logger.LogWarning("Peer {Node} is unreachable: avoiding its endpoints", peer.Name);
                    break;
                case Verdict.Recovering:
                    _logger.LogInformation("Peer {Node} answers again", subject);
                    break;
                default:
                    _logger.LogInformation("Peer {Node} has recovered: using its endpoints", subject);
                    break;
            }
        }
    }

    private sealed record Change(Peer Peer, Verdict Verdict, IPNetwork? Path);
}
