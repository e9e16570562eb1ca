using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>Issues the nodes' cephx keys, and revokes those of machines that have left the cluster.</summary>
internal sealed class NodeKeys(CephClient ceph, TimeProvider time, ILogger logger)
{
    // Kept in Ceph, so that a restore of etcd cannot make an earlier machine look new.
    private const string MachinePrefix = "trireme/machines/";

    // Gives a running machine time to register again after a restore or 'kubectl delete node'.
    private static readonly TimeSpan s_sweepInterval = TimeSpan.FromMinutes(1);

    private readonly Dictionary<string, string> _keys = [];
    private HashSet<string> _absent = [];
    private long? _sweptAt;

    public async Task<string> GetAsync(string entity, CancellationToken cancellationToken) =>
        _keys[entity] = _keys.GetValueOrDefault(entity) ?? await CephKeys.GetAsync(ceph, entity, cancellationToken);

    public void ClearCache() => _keys.Clear();

    /// <summary>Revokes the keys of deleted Nodes, and of machines whose name a new one has taken.</summary>
    public async Task RevokeUnusedAsync(IReadOnlyList<StorageNode> nodes, CancellationToken cancellationToken)
    {
        foreach (var node in nodes.Where(n => n.Report is { IsClient: false }))
        {
            await RevokePredecessorAsync(node, cancellationToken);
        }

        var present = nodes.Select(n => n.Name).ToList();
        _absent.ExceptWith(present);
        if (_sweptAt is { } last && time.GetElapsedTime(last) < s_sweepInterval)
        {
            return;
        }

        foreach (var name in _absent)
        {
            await RevokeAsync(name, keepsClient: false, cancellationToken);
            logger.LogInformation("Revoked the Ceph keys of {Node}, whose Node was deleted", name);
        }

        var prefix = CephDirectory.ClientEntity("");
        var holders = CephMaps
            .Items(await ceph.QueryAsync(new("auth ls"), cancellationToken), "auth_dump")
            .Select(entry => CephMaps.Text(entry, "entity"))
            .Where(entity => entity.StartsWith(prefix, StringComparison.Ordinal))
            .Select(entity => entity[prefix.Length..]);
        _absent = [.. holders.Except(present)];
        _sweptAt = time.GetTimestamp();
    }

    public async Task RevokeAsync(string node, bool keepsClient, CancellationToken cancellationToken)
    {
        string[] daemons =
        [
            CephDaemon.OfNode(CephDaemon.Manager, node).Entity,
            CephDaemon.OfNode(CephDaemon.Mds, node).Entity,
        ];
        foreach (var entity in keepsClient ? daemons : daemons.Append(CephDirectory.ClientEntity(node)))
        {
            _keys.Remove(entity);
            await ceph.RunAsync(new("auth rm") { ["entity"] = entity }, cancellationToken);
        }
    }

    private async Task RevokePredecessorAsync(StorageNode node, CancellationToken cancellationToken)
    {
        var key = $"{MachinePrefix}{node.Name}/{node.Report!.MachineId}";
        try
        {
            await ceph.RunAsync(new("config-key exists") { ["key"] = key }, cancellationToken);
        }
        catch (CephException e) when (e.IsNotFound)
        {
            await RevokeAsync(node.Name, keepsClient: false, cancellationToken);
            await ceph.RunAsync(new("config-key set") { ["key"] = key, ["val"] = node.Name }, cancellationToken);
        }
    }
}
