using Microsoft.Extensions.Logging;
using Trireme.Proxy.Overlay;
using Trireme.Proxy.PodNetwork;
using Trireme.Proxy.Policies;
using Trireme.Proxy.Services;

namespace Trireme.Proxy;

/// <summary>Removes what an earlier proxy set up for parts that are now off.</summary>
/// <remarks>Service rules and routes need nothing here: the first sync replaces them.</remarks>
internal sealed class DisabledParts(ProxyOptions options, RunProgram run, ILogger logger)
{
    public async Task RemoveAsync(CancellationToken cancellationToken)
    {
        // Before the policies go, so that no pod is reachable without them.
        if (!options.PodNetwork)
        {
            await RemovePodNetworkAsync(cancellationToken);
        }

        if (!options.NetworkPolicy)
        {
            await RemoveTableAsync(NftTable.Name, ["inet", SourceGuard.Family], cancellationToken);
            Forget("policies.json");
        }

        // Its address stays, so that older pods are refused at once and ask their second nameserver.
        if (!options.NodeLocalDns)
        {
            await RemoveTableAsync(NodeLocalDns.Table, ["ip", "ip6"], cancellationToken);
        }
    }

    private async Task RemovePodNetworkAsync(CancellationToken cancellationToken)
    {
        // Other networks call their bridge cni0 too. It is ours only while our configuration exists.
        var config = options.CniConfigFolder is { } folder ? Path.Combine(folder, CniConfig.FileName) : null;
        if (!File.Exists(config))
        {
            return;
        }

        logger.LogInformation("The pod network is disabled: removing its bridge, tunnels and host ports");
        if (options.CniPluginFolder is { Length: > 0 } plugins)
        {
            var hostPorts = new HostPorts(plugins, logger);
            foreach (var pod in PodAttachment.ReadAll(options.CniResultFolder).Where(p => p.PortMappings.Any()))
            {
                await hostPorts.RemoveAsync(pod, cancellationToken);
            }
        }

        string[] links = [CniConfig.Bridge, "trireme-vxlan", "trireme-wg"];
        foreach (var link in links)
        {
            await run("ip", ["link", "delete", link], null, cancellationToken);
        }

        await RemoveTableAsync(TunnelRules.Table, ["inet"], cancellationToken);
        Forget("overlay");
        Forget("routes");
        var leases = Path.Combine(options.CniStateFolder, CniConfig.Network);
        if (Directory.Exists(leases))
        {
            Directory.Delete(leases, recursive: true);
        }

        File.Delete(config);
    }

    // nft fails for a table that is already gone.
    private async Task RemoveTableAsync(string table, string[] families, CancellationToken cancellationToken)
    {
        foreach (var family in families)
        {
            await run("nft", ["delete", "table", family, table], null, cancellationToken);
        }
    }

    private void Forget(string file)
    {
        if (Directory.Exists(options.StateFolder))
        {
            File.Delete(Path.Combine(options.StateFolder, file));
        }
    }
}
