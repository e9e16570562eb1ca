using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;
using Trireme.Primitives;
using Trireme.Proxy.Detection;
using Trireme.Proxy.Health;
using Trireme.Proxy.PodNetwork;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests.Health;

/// <summary>The real detector, probe pod, repairs and reporter of a node, in a namespace that has a bridge.</summary>
internal sealed class ProbingNode : IAsyncDisposable
{
    private readonly TempDirectory _disk = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly HostTools _host = new(NullLogger<HostTools>.Instance);
    private readonly TestApi _api;
    private readonly PodRanges _ranges;
    private readonly DetectorThread _detector;
    private readonly Task _running;

    public ProbingNode(string name, NetworkNamespace network, TestApi api, int mtu = 0)
    {
        (Network, _api) = (network, api);
        Options = new()
        {
            NodeName = name,
            ClusterCidr = AddressRanges.Parse("10.201.0.0/16,fd00:201::/48"),
            CniConfigFolder = _disk.Path,
            CniStateFolder = _disk.Path,
        };
        _ranges = PodRanges.Of(api.PeekAll<Node>(), name, Options.ClusterCidr);
        if (_ranges.Own is { } own)
        {
            File.WriteAllBytes(_disk[CniConfig.FileName], CniConfig.Build(own, _disk.Path, mtu));
        }

        Sockets = new ProbeSockets(new(IPAddress.IPv6Any, Ports.PeerProbes), peer =>
            (new(peer.Address, Ports.PeerProbes), new(peer.Address, Ports.Kubelet))
        );
        _detector = new DetectorThread(new FailureDetector(name, [], Sockets), Sockets, TimeProvider.System);
        _detector.SetPeers(Peer.Among(api.PeekAll<Node>(), name, Options.ClusterCidr));
        _detector.ConfirmOwnEndpoints();
        _running = network.RunWithinAsync(RunAsync);
    }

    public NetworkNamespace Network { get; }

    public ProxyOptions Options { get; }

    public ProbeSockets Sockets { get; }

    public DetectorView View => _running.Exception is { } failure ? throw failure : _detector.View;

    public NodeProblem? Problem =>
        NodeProblems.Of(_api.Peek<Node>(null, Options.NodeName)!) is [var first, ..] ? first : null;

    public bool IsHealthy =>
        Sockets.PodMtu > 0
        && Problem is null
        && View.Addresses.IsEmpty
        && _ranges.Others.All(other => View.NetworksWith(PathHealth.Healthy).Contains(other.Range));

    public void ApplyRoutes() =>
        Network
            .Inside("ip", "-batch -", NodeRoutes.ToBatch(View.WithRelays(NodeRoutes.Build(_ranges.Others))))
            .Succeeded();

    /// <summary>Records an address as the CNI plugin does for a pod.</summary>
    public void Lease(string address)
    {
        Directory.CreateDirectory(_disk[CniConfig.Network]);
        File.WriteAllText(_disk[$"{CniConfig.Network}/{address}"], "");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        Sockets.Dispose();
        _stop.Dispose();
        _disk.Dispose();
    }

    private async Task RunAsync()
    {
        using var pod = new ProbePod(Options, Sockets);
        var reporter = new NodeProblemReporter(Options.NodeName, _api, TimeProvider.System, NullLogger.Instance);
        var repairs = new PathRepairs(_host, KernelMonitor.Disabled, _disk.Path);
        var health = new NetworkHealth(
            Options,
            _detector,
            pod,
            repairs,
            reporter,
            new FastStopwatch(),
            NullLogger.Instance
        )
        {
            FindNode = name => _api.Peek<Node>(null, name),
            AreProbesAdmitted = () => true,
        };
        await Loops.RunTogetherAsync(_stop.Token, _detector.RunAsync, health.RunAsync, reporter.RunAsync);
    }

    /// <summary>Shortens the delays before a condition changes.</summary>
    private sealed class FastStopwatch : TimeProvider
    {
        public override long TimestampFrequency => base.TimestampFrequency / 20;
    }
}
