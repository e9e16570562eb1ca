using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Trireme.Primitives;

namespace Trireme.Proxy.PodNetwork;

/// <summary>The rules of the portmap plugin for one IP family, with either of its backends.</summary>
/// <remarks>The plugin's own CHECK does not look at the jumps from the built-in chains, which a reload removes.</remarks>
internal sealed partial class HostPortRules(AddressFamily family, string iptables, string nftables)
{
    public const string IptablesTable = "nat";
    public const string NftablesTable = "cni_hostport";

    public static async Task<HostPortRules> ReadAsync(AddressFamily family, CancellationToken cancellationToken)
    {
        // One of the two usually fails, because its program or its table does not exist.
        var program = family == AddressFamily.InterNetwork ? "iptables" : "ip6tables";
        var iptables = await HostTools.RunAsync(
            program,
            ["-w", "2", "-t", IptablesTable, "-S"],
            null,
            cancellationToken
        );
        var nftables = await HostTools.RunAsync(
            "nft",
            ["list", "table", family.ForNft(), NftablesTable],
            null,
            cancellationToken
        );
        return new(family, iptables.Output, nftables.Output);
    }

    /// <summary>Whether every host port of a pod in this family leads to it.</summary>
    public bool Serve(PodAttachment pod)
    {
        var targets = (
            from own in pod.Addresses
            from mapping in pod.PortMappings
            where own.Address.AddressFamily == family
            where !IPAddress.TryParse(mapping.Text("HostIP"), out var hostIP) || hostIP.AddressFamily == family
            select new IPEndPoint(own.Address, (ushort)(mapping.Number("ContainerPort") ?? 0))
        ).ToList();
        return targets.Count == 0 || InIptables(pod, targets) || InNftables(pod, targets);
    }

    private bool InIptables(PodAttachment pod, List<IPEndPoint> targets)
    {
        const int SharedChains = 5;
        return SharedIptablesRule().Matches(iptables).DistinctBy(rule => rule.Value.Split(' ')[1]).Count()
                == SharedChains
            && iptables.Contains(pod.ContainerId, StringComparison.Ordinal)
            && targets.TrueForAll(target =>
                iptables.Contains($"--to-destination {target}\n", StringComparison.Ordinal)
            );
    }

    private bool InNftables(PodAttachment pod, List<IPEndPoint> targets) =>
        !EmptyNftablesChain().IsMatch(nftables)
        && targets
            .Select(target => $" to {target}")
            .Append("masquerade")
            .All(action => nftables.Contains($"{action} comment \"{pod.ContainerId}\"", StringComparison.Ordinal));

    [GeneratedRegex(
        "^-A ((PREROUTING|OUTPUT|POSTROUTING) .*-j CNI-HOSTPORT-|CNI-HOSTPORT-(MASQ|SETMARK) )",
        RegexOptions.Multiline
    )]
    private static partial Regex SharedIptablesRule();

    [GeneratedRegex(@"chain (prerouting|output|hostports_all) \{\s*(type [^\n]*)?\s*\}")]
    private static partial Regex EmptyNftablesChain();
}
