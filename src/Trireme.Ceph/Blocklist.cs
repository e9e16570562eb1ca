using System.Globalization;
using System.Net;

namespace Trireme.Ceph;

/// <summary>Makes the OSDs refuse single clients.</summary>
internal sealed class Blocklist(CephClient ceph)
{
    /// <summary>Whether the text is IP:PORT/NONCE. Without a nonce, an entry would block the whole machine.</summary>
    public static bool IsClientAddress(string address) =>
        address.Split('/') is [var endpoint, var nonce]
        && IPEndPoint.TryParse(endpoint, out _)
        && uint.TryParse(nonce, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number != 0;

    /// <summary>Adds an entry for ten years. Ceph does not change the expiry of an existing one.</summary>
    public async Task AddAsync(string address, CancellationToken cancellationToken)
    {
        Validate(address);
        var command = new CephCommand("osd blocklist")
        {
            ["blocklistop"] = "add",
            ["addr"] = address,
            // Ceph takes this argument only as a number with a fraction.
            ["expire"] = TimeSpan.FromDays(3650).TotalSeconds + 0.5,
        };
        await ceph.RunAsync(command, cancellationToken);
    }

    public Task RemoveAsync(string address, CancellationToken cancellationToken) =>
        ceph.RunAsync(
            new CephCommand("osd blocklist") { ["blocklistop"] = "rm", ["addr"] = address },
            cancellationToken
        );

    /// <summary>Returns once every placement group with such volumes enforces the entries added so far.</summary>
    public async Task WaitUntilEnforcedAsync(VolumeKind kind, CancellationToken cancellationToken)
    {
        var name = kind == VolumeKind.Rbd ? CephNames.VolumePool : CephNames.FileSystemDataPool;
        var query = new CephCommand("osd pool get") { ["pool"] = name, ["var"] = "pg_num" };
        var count = (await ceph.QueryAsync(query, cancellationToken)).GetProperty("pg_num").GetUInt32();
        await ceph.CallAsync(
            connection =>
            {
                RadosConnection.Check(Librados.WaitForLatestMap(connection), "get the OSD map");
                return connection.InPool(name, pool => pool.VisitPlacementGroups(count));
            },
            cancellationToken
        );
    }

    public static void Validate(string address)
    {
        if (!IsClientAddress(address))
        {
            throw new CephException(CephException.Invalid, $"\"{address}\" is not the address of one Ceph client");
        }
    }
}
