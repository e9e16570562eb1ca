using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Primitives;
using Trireme.Proxy.Detection;
using Trireme.Proxy.Overlay;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Health;

/// <summary>Turns the detector's view into repairs and the NetworkProblem condition. It sleeps while all is well.</summary>
internal sealed class NetworkHealth(
    ProxyOptions options,
    DetectorThread detector,
    ProbePod pod,
    PathRepairs repairs,
    NodeProblemReporter reporter,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);

    private readonly Wakeup _wakeup = new(time);
    private readonly ProblemDelay _delay = new(time);
    private volatile NodeProblem? _reported;
    private bool _wereLargePacketsLost;

    /// <summary>Raised when large packets begin to be lost.</summary>
    public event Action? LargePacketsLost;

    /// <summary>Raised with each finding that has lasted.</summary>
    public event Action<SilentRoutes>? Judged;

    public required Func<string, Node?> FindNode { get; init; }

    /// <summary>Whether the network policies in force let the probe pod's packets pass.</summary>
    public required Func<bool> AreProbesAdmitted { get; init; }

    /// <summary>A full conntrack table, which also explains lost probes. Call <see cref="Wake"/> when it changes.</summary>
    public Func<NodeProblem?> FindExhaustion { get; init; } = () => null;

    /// <summary>Whether this node should leave outside traffic to the others. Not if most are no better.</summary>
    public bool IsAtFault => IsOwnFault(_reported) && !AreMostNodesAtFault();

    public bool Forwards =>
        !IsAtFault
        || _reported?.Reason is not (NetworkDiagnosis.ForwardingBlocked or NetworkDiagnosis.ForwardingDisabled);

    /// <summary>Call it when the bridge or the CNI configuration may have changed.</summary>
    public void Wake() => _wakeup.Call();

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        detector.Changed += Wake;
        var retries = new Backoff(s_interval, TimeSpan.FromSeconds(5));
        DetectorView? lastView = null;
        string? lastError = null;
        while (true)
        {
            var view = detector.View;
            var ownFault = NetworkDiagnosis.OfThisNode(view, IsForwardingOn);
            var problem = ownFault ?? FindExhaustion() ?? NetworkDiagnosis.OfLinks(view, ReportsOwnFault);
            var hasLasted = _delay.HasLasted(problem);
            if (hasLasted)
            {
                Publish(problem);
                Judged?.Invoke(
                    new([
                        .. view.Peers.SelectMany(peer => peer.CurrentPaths).Select(path => (path.Network, path.Health)),
                    ])
                );
            }

            var repairError = await RepairAsync(view, ownFault, cancellationToken);
            var isSuspect = !ReferenceEquals(view, lastView) && view.NetworksWith(PathHealth.NotForwardedHere).Any();
            var needsPod = view.Peers.Count > 0 && AreProbesAdmitted();
            var error = (needsPod ? await pod.SyncAsync(isSuspect, cancellationToken) : null) ?? repairError;
            if (error is null)
            {
                retries.Reset();
            }
            else if (error != lastError)
            {
                logger.LogWarning("Failed to set up probes or repairs of pod paths, will retry: {Reason}", error);
            }

            (lastView, lastError) = (view, error);
            await Task.Delay(error is null ? s_interval : retries.Next(), time, cancellationToken);
            if (hasLasted && problem is null && error is null)
            {
                await _wakeup.WaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);
            }
        }
    }

    private static bool IsOwnFault(NodeProblem? problem) =>
        problem is { Type: NodeProblems.Network, Reason: not NodeProblems.DependencyFailing };

    private static bool IsForwardingOn(AddressFamily family) => Forwarding.IsOn(Forwarding.Switches(family).First());

    private bool ReportsOwnFault(string name) => FindNode(name) is { } node && NodeProblems.Of(node).Any(IsOwnFault);

    private bool AreMostNodesAtFault()
    {
        var peers = detector.View.Peers;
        return (1 + peers.Count(status => ReportsOwnFault(status.Peer.Name))) * 2 > 1 + peers.Count;
    }

    private Task<string?> RepairAsync(DetectorView view, NodeProblem? ownFault, CancellationToken cancellationToken)
    {
        // If the node's own link is narrow, outside clients of its own pods are affected too.
        var narrow =
            ownFault?.Reason == NetworkDiagnosis.LargePacketsDropped
                ? options.ClusterCidr.All.ToList()
                : view.NetworksWith(PathHealth.LargePacketsDropped).ToList();
        if (narrow.Count > 0 && !_wereLargePacketsLost)
        {
            LargePacketsLost?.Invoke();
        }

        _wereLargePacketsLost = narrow.Count > 0;
        return repairs.SyncAsync(narrow, view, cancellationToken);
    }

    private void Publish(NodeProblem? problem)
    {
        if (problem is null)
        {
            reporter.Clear(NodeProblems.Network);
        }
        else if (problem != _reported)
        {
            logger.LogWarning("{Problem}", problem);
            reporter.Report(problem);
        }

        _reported = problem;
    }
}
