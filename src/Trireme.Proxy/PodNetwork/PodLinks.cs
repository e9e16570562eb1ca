using System.Globalization;

namespace Trireme.Proxy.PodNetwork;

/// <summary>The cable of a pod that runs.</summary>
/// <param name="Name">Its end at the node's bridge.</param>
/// <param name="Namespace">Name of the pod's network namespace, as the runtime keeps it in <c>/run/netns</c>.</param>
/// <param name="Mtu">Largest packet.</param>
internal sealed record PodLink(string Name, string Namespace, int Mtu);

/// <summary>The pods of this node as the kernel knows them: the proxy reads no pods from the API.</summary>
internal static class PodLinks
{
    /// <summary>All cables at the bridge.</summary>
    public static async Task<List<PodLink>> ReadAsync(CancellationToken cancellationToken)
    {
        // Links first: listing them is what gives their namespaces numbers.
        var links = await IpListing.ReadAsync("ip", ["link", "show", "master", CniConfig.Bridge], cancellationToken);
        var names = (links.Count == 0 ? [] : await IpListing.ReadAsync("ip", ["netns", "list-id"], cancellationToken)).ToLookup(n => n.Number("nsid"), n => n.Text("name"));
        var pods = new List<PodLink>();
        foreach (var link in links)
        {
            if (link.Text("ifname") is { } name && link.Number("mtu") is { } mtu && link.Number("link_netnsid") is { } id && names[id].FirstOrDefault() is { } space)
            {
                pods.Add(new PodLink(name, space, mtu));
            }
        }

        return pods;
    }

    /// <summary>Gives all pods the MTU that new ones get: a bridge drops without a word what one pod sends and is too large for the next.</summary>
    public static async Task SetMtuAsync(int mtu, CancellationToken cancellationToken)
    {
        var size = mtu.ToString(CultureInfo.InvariantCulture);
        foreach (var pod in (await ReadAsync(cancellationToken)).Where(p => p.Mtu != mtu))
        {
            // The node's end last: it tells that both are done. A failure means that the pod has just gone.
            if ((await HostTools.RunAsync("ip", ["-n", pod.Namespace, "link", "set", "dev", "eth0", "mtu", size], null, cancellationToken)).Complaint is null)
            {
                _ = await HostTools.RunAsync("ip", ["link", "set", "dev", pod.Name, "mtu", size], null, cancellationToken);
            }
        }
    }
}
