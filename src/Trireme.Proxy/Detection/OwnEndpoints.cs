using System.Net;
using System.Net.NetworkInformation;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Validation;
using Trireme.Client.Informers;
using Trireme.Primitives;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Detection;

/// <summary>After a reboot the API lists this node's former pods until its kubelet has reported the new ones.</summary>
internal static class OwnEndpoints
{
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(500);

    // Anyone may write an endpoint that never exists. That must not keep the whole node out of service.
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    public static async Task WaitUntilCurrentAsync(
        ProxyOptions options,
        ISharedInformer<EndpointSlice> slices,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        await slices.WaitForSyncAsync(cancellationToken);
        var began = time.GetTimestamp();
        while (
            options.PodNetwork
            && time.GetElapsedTime(began) < s_timeout
            && !AreCurrent(options, slices.Indexer.List(), PodAddresses(options.CniResultFolder))
        )
        {
            await Task.Delay(s_pollInterval, time, cancellationToken);
        }
    }

    public static bool AreCurrent(ProxyOptions options, IEnumerable<EndpointSlice> slices, HashSet<IPAddress> pods) =>
        slices
            .SelectMany(slice => slice.Endpoints ?? [])
            .Where(endpoint =>
                endpoint.NodeName == options.NodeName
                && endpoint.Conditions is not ({ Ready: false } or { Serving: false })
            )
            .SelectMany(endpoint => endpoint.Addresses ?? [])
            .Select(text => AddressRules.TryParse(text, out var address) ? address : null)
            .OfType<IPAddress>()
            .Where(options.ClusterCidr.Contains)
            .All(pods.Contains);

    private static HashSet<IPAddress> PodAddresses(string cniResults)
    {
        try
        {
            var links = NetworkDevice.All().Select(link => link.Name).ToHashSet();
            var attached = PodAttachment
                .ReadAll(cniResults)
                .Where(pod => pod.HostLink is { } link && links.Contains(link));
            return [.. attached.SelectMany(pod => pod.Addresses).Select(entry => entry.Address)];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or NetworkInformationException)
        {
            return [];
        }
    }
}
