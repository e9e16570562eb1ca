using System.Text.Json;

namespace Trireme.Ceph;

/// <summary>Fences volumes through one <see cref="AccessRecord"/> each, stored in Ceph beside the data.</summary>
/// <remarks>docs/decisions/replicated-volumes.md has the protocol and its safety argument.</remarks>
public sealed class VolumeAccess(CephClient ceph)
{
    // Lists the blocklisted clients that no longer exist. One that drops off the list just stays blocklisted.
    private const string ReleasedObject = "trireme.released";
    private const int MaxReleased = 500;

    private readonly Blocklist _blocklist = new(ceph);

    /// <summary>While this returns true, revoked clients are not blocklisted: a planted bug for chaos tests.</summary>
    public Func<bool>? SkipBlocklist { get; init; }

    public async Task<AccessRecord> ReadAsync(VolumeHandle volume, CancellationToken cancellationToken) =>
        Parse(ObjectName(volume), await InPoolAsync(pool => pool.Read(ObjectName(volume)), cancellationToken));

    /// <summary>Sets the nodes that may use a volume, and returns once the clients of all others are fenced.</summary>
    /// <param name="volume">The volume.</param>
    /// <param name="choose">
    /// Maps the current nodes to the new ones. It runs between the read and the compare-and-swap, so a decision from a
    /// consistent API read cannot overwrite a later decision.
    /// </param>
    /// <param name="cancellationToken">Stops waiting. The next call completes the work.</param>
    /// <returns>The clients that were blocklisted.</returns>
    public async Task<IReadOnlyList<VolumeClient>> GrantAsync(
        VolumeHandle volume,
        Func<IReadOnlyList<string>, Task<IReadOnlyList<string>>> choose,
        CancellationToken cancellationToken
    )
    {
        var record = await UpdateAsync(
            ObjectName(volume),
            async current =>
            {
                var nodes = await choose(current.Nodes);
                return current.Revoke(client => !nodes.Contains(client.Node)) with { Nodes = nodes };
            },
            cancellationToken
        );
        return await FenceRevokedAsync(volume, record, cancellationToken);
    }

    /// <summary>Admits a new client that may write.</summary>
    public Task<bool> RegisterAsync(
        VolumeHandle volume,
        string node,
        string address,
        CancellationToken cancellationToken
    ) => RegisterAsync(volume, node, address, isReadOnly: false, cancellationToken);

    /// <summary>Admits a new client, which must not have read or written yet. Fences the node's earlier ones.</summary>
    /// <returns>False if the volume is not attached to the node. The client must then be closed unused.</returns>
    public async Task<bool> RegisterAsync(
        VolumeHandle volume,
        string node,
        string address,
        bool isReadOnly,
        CancellationToken cancellationToken
    )
    {
        Blocklist.Validate(address);
        var client = new VolumeClient(node, address, Revoked: false, isReadOnly);
        var record = await UpdateAsync(
            ObjectName(volume),
            current => Task.FromResult(Admit(current)),
            cancellationToken
        );
        if (!record.Clients.Contains(client))
        {
            return false;
        }

        await FenceRevokedAsync(volume, record, cancellationToken);
        return true;

        AccessRecord Admit(AccessRecord current) =>
            current.Nodes.Contains(node) && current.Clients.All(other => other.Address != address)
                ? current with
                {
                    Clients = [.. current.Revoke(other => other.Node == node).Clients, client],
                }
                : current;
    }

    /// <summary>Whether a client may still use the volume. If not, it never will again.</summary>
    public async Task<bool> IsRegisteredAsync(
        VolumeHandle volume,
        string address,
        CancellationToken cancellationToken
    ) =>
        (await ReadAsync(volume, cancellationToken)).Clients.Any(client =>
            client.Address == address && !client.Revoked
        );

    /// <summary>Records that a client no longer exists, so that its blocklist entry can be removed.</summary>
    /// <param name="volume">The volume, which may have been deleted.</param>
    /// <param name="address">The client.</param>
    /// <param name="closedCleanly">False if it was killed or crashed, so that writes may still be under way.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    public async Task ReleaseAsync(
        VolumeHandle volume,
        string address,
        bool closedCleanly,
        CancellationToken cancellationToken
    )
    {
        var client = (await ReadAsync(volume, cancellationToken)).Clients.FirstOrDefault(c => c.Address == address);
        if (!closedCleanly || client is not { Revoked: false })
        {
            await _blocklist.AddAsync(address, cancellationToken);
            await _blocklist.WaitUntilEnforcedAsync(volume.Kind, cancellationToken);
            var released = new VolumeClient("", address, Revoked: true);
            await UpdateAsync(
                ReleasedObject,
                list => Task.FromResult(list with { Clients = [.. list.Clients.TakeLast(MaxReleased), released] }),
                cancellationToken
            );
        }

        if (client is not null)
        {
            await ForgetAsync(ObjectName(volume), other => other.Address == address, cancellationToken);
        }
    }

    /// <summary>Removes released clients from the blocklist.</summary>
    /// <param name="due">An earlier result, old enough that no request of those clients is left in the network.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <returns>The addresses of the other released clients.</returns>
    public async Task<IReadOnlyList<string>> UnblockReleasedAsync(
        IReadOnlyList<string> due,
        CancellationToken cancellationToken
    )
    {
        foreach (var address in due)
        {
            await _blocklist.RemoveAsync(address, cancellationToken);
        }

        var left = await ForgetAsync(ReleasedObject, client => due.Contains(client.Address), cancellationToken);
        return [.. left.Clients.Select(client => client.Address).Where(Blocklist.IsClientAddress)];
    }

    /// <summary>Removes the record of a deleted volume.</summary>
    public Task RemoveAsync(VolumeHandle volume, CancellationToken cancellationToken) =>
        InPoolAsync(pool => pool.Remove(ObjectName(volume)), cancellationToken);

    private static string ObjectName(VolumeHandle volume) => $"trireme.access.{volume}";

    private static AccessRecord Parse(string name, byte[]? stored)
    {
        try
        {
            return stored is null
                ? new AccessRecord(0, [], [])
                : JsonSerializer.Deserialize(stored, AccessRecordJson.Default.AccessRecord)
                    ?? throw new JsonException();
        }
        catch (JsonException)
        {
            throw new CephException(CephException.InputOutput, $"the Ceph object {name} is corrupt");
        }
    }

    private async Task<IReadOnlyList<VolumeClient>> FenceRevokedAsync(
        VolumeHandle volume,
        AccessRecord record,
        CancellationToken cancellationToken
    )
    {
        var revoked = record.Clients.Where(client => client.Revoked).ToList();
        if (revoked.Count == 0)
        {
            return revoked;
        }

        if (SkipBlocklist?.Invoke() != true)
        {
            await Task.WhenAll(revoked.Select(client => _blocklist.AddAsync(client.Address, cancellationToken)));
            await _blocklist.WaitUntilEnforcedAsync(volume.Kind, cancellationToken);
        }

        await ForgetAsync(ObjectName(volume), revoked.Contains, cancellationToken);
        return revoked;
    }

    private Task<AccessRecord> ForgetAsync(
        string name,
        Func<VolumeClient, bool> matches,
        CancellationToken cancellationToken
    ) => UpdateAsync(name, current => Task.FromResult(current.Without(matches)), cancellationToken);

    private async Task<AccessRecord> UpdateAsync(
        string name,
        Func<AccessRecord, Task<AccessRecord>> change,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var stored = await InPoolAsync(pool => pool.Read(name), cancellationToken);
            var current = Parse(name, stored);
            var changed = await change(current);
            if (ReferenceEquals(changed, current))
            {
                return current;
            }

            changed = changed with { Version = current.Version + 1 };
            var value = JsonSerializer.SerializeToUtf8Bytes(changed, AccessRecordJson.Default.AccessRecord);
            if (await InPoolAsync(pool => pool.CompareAndSwap(name, stored, value), cancellationToken))
            {
                return changed;
            }
        }
    }

    private Task<T> InPoolAsync<T>(Func<RadosPool, T> action, CancellationToken cancellationToken) =>
        ceph.CallAsync(connection => connection.InPool(CephNames.VolumePool, action), cancellationToken);
}
