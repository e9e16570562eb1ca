using System.Net;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Pods;
using Trireme.Api.Validation;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Reachability;

namespace Trireme.Proxy.Detection;

/// <summary>Decides which of the detector's verdicts steer traffic, and records when they do.</summary>
internal sealed class EndpointAvoidance(
    string nodeName,
    SwitchWatch switches,
    IIndexer<EndpointSlice> slices,
    IEventRecorder events
)
{
    private bool IsOn => switches.IsOn(FailoverSwitch.EndpointAvoidance);

    /// <summary>The addresses of machines are always avoided: the API's Service and Ceph depend on that.</summary>
    public AddressVerdicts VerdictsOf(DetectorView view) => IsOn ? view.Addresses : view.Addresses.WithoutPodNetworks();

    /// <summary>Tells that a peer, or only one path to it, has become unreachable.</summary>
    public void Record(DetectorView view, Peer peer, IPNetwork? path)
    {
        // All nodes reach the verdict. Only the peer's monitors report it, however large the cluster is.
        var isMonitor = view.Peers.Take(FailureDetector.MaxMonitored).Any(status => status.Peer.Name == peer.Name);
        var networks = path is { } broken ? [broken] : peer.Networks;
        if (IsOn && isMonitor && networks.Any(HasReadyEndpoints))
        {
            var message = $"Node {nodeName} cannot reach the pods of node {peer.Name}, and prefers other endpoints";
            events.OfNode(peer.Name, "Normal", "EndpointsAvoided", message);
        }
    }

    private bool HasReadyEndpoints(IPNetwork network) =>
        slices
            .List()
            .SelectMany(slice => slice.Endpoints ?? [])
            .Where(endpoint => endpoint.Conditions?.Ready != false)
            .SelectMany(endpoint => endpoint.Addresses ?? [])
            .Any(text => AddressRules.TryParse(text, out var address) && network.Contains(address));
}
