using System.Collections.Concurrent;

namespace Trireme.Cluster.Apply;

/// <summary>Refuses a virtual IP that every server would hold at once, because they do not hear each other.</summary>
internal static class VrrpCheck
{
    private const string Remedy =
        "VRRP needs a layer 2 network, and firewalls that pass IP protocol 112. On rented machines, set "
        + "virtualIPMode: routed with a virtualIPProgram or bgpPeers, or use a load balancer as controlPlaneEndpoint";

    /// <summary>The servers to probe. None unless this run gives a server a part in VRRP.</summary>
    public static List<HostFacts> Servers(ApplyFacts facts)
    {
        var address = facts.File.Settings.GetValueOrDefault(MachineConfig.VirtualIPKey, "");
        var servers = facts.Hosts.Where(host => host is { Stays: true, Spec.Role: MachineRole.Server }).ToList();
        var isUsed = address.Length > 0 && servers.Count > 1 && servers.TrueForAll(host => host.Machine.UsesVrrp);

        // They must all run at once.
        return isUsed && servers.Exists(IsNew) ? [.. servers.OrderByDescending(IsNew).Take(HostSet.Parallelism)] : [];

        bool IsNew(HostFacts host) =>
            host.Member?.Role != MachineRole.Server
            || host.Member.DifferingSettings.Contains(MachineConfig.VirtualIPKey);
    }

    public static async Task<List<ApplyFinding>> RunAsync(ApplyFacts facts, HostSet hosts, CancellationToken stop)
    {
        var servers = Servers(facts);
        var addresses = servers.ConvertAll(server => server.Machine.Address);
        var silent = new ConcurrentDictionary<string, IReadOnlyList<string>>();
        var failures = await HostSet.TryEachAsync(
            servers.Select(server => hosts[server.Name]),
            async host =>
                silent[host.Spec.Name] = (await host.AskAsync(AgentAction.ProbeVrrp, addresses, null, stop)).SilentPeers
                    ?? [],
            stop
        );

        // A server that could not probe was silent for another reason, which its preflight reports.
        var deaf = (
            from listener in servers
            let unheard = servers
                .Where(peer => failures.Count == 0 && silent[listener.Name].Contains(peer.Machine.Address))
                .Select(peer => peer.Name)
                .ToList()
            where unheard.Count > 0
            select $"{listener.Name} does not hear {string.Join(", ", unheard)}"
        ).ToList();
        return deaf.Count == 0 ? [] : [new(null, $"the virtual IP cannot work: {string.Join("; ", deaf)}. {Remedy}")];
    }
}
