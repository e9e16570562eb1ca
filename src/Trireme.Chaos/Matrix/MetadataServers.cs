using System.Text.Json.Nodes;
using Trireme.Chaos.Faults.Situations;

namespace Trireme.Chaos.Matrix;

/// <summary>Sets up a CephFS client on another machine than the active metadata server.</summary>
internal sealed class MetadataServers(SituationContext context, Shop shop)
{
    /// <summary>Returns the active server's machine, once it has a standby.</summary>
    public async Task<string> AimAsync(CancellationToken stop)
    {
        await shop.DeployStoreAsync(ShopClients.Files, "ReadWriteMany", stop);
        var clientNode = await shop.NodeOfAsync(ShopClients.Files, stop);
        string? active = null;
        await context.AwaitAsync(
            "CephFS has a standby, and an active metadata server away from its client",
            async () =>
            {
                active = ActiveWithStandby(JsonNode.Parse(await context.CephAsync("fs dump --format json", stop)));
                if (active == clientNode)
                {
                    await context.CephAsync($"mds fail node-{active}", stop);
                }

                return active is not null && active != clientNode;
            },
            stop
        );
        return active!;
    }

    private string? ActiveWithStandby(JsonNode? dump)
    {
        var ranked = dump?["filesystems"]?.AsArray().FirstOrDefault()?["mdsmap"]?["info"]?.AsObject() ?? [];
        var servers = ranked.Select(pair => pair.Value).Concat(dump?["standbys"]?.AsArray() ?? []).ToList();
        var name = (string?)servers.Find(server => (string?)server?["state"] == "up:active")?["name"];
        return servers.Count > 1 ? context.Nodes.FirstOrDefault(node => name == $"node-{node}") : null;
    }
}
