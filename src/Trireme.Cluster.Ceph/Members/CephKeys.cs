using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>The cephx entities and their capabilities.</summary>
internal static class CephKeys
{
    public const string MonitorEntity = "mon.";

    /// <summary>An entity's key. Creates the entity if it is missing.</summary>
    public static async Task<string> GetAsync(CephClient ceph, string entity, CancellationToken cancellationToken)
    {
        try
        {
            // get-or-create would fail for an entity whose capabilities an operator has changed.
            var found = await ceph.QueryAsync(new("auth get-key") { ["entity"] = entity }, cancellationToken);
            return found.GetProperty("key").GetString()!;
        }
        catch (CephException e) when (e.IsNotFound)
        {
            var created = await ceph.QueryAsync(
                new("auth get-or-create") { ["entity"] = entity, ["caps"] = CephCommand.List(CapabilitiesOf(entity)) },
                cancellationToken
            );
            return created[0].GetProperty("key").GetString()!;
        }
    }

    private static string[] CapabilitiesOf(string entity) =>
        entity.Split('.')[0] switch
        {
            _ when entity == CephDirectory.AdminEntity =>
            [
                "mon",
                "allow *",
                "mgr",
                "allow *",
                "osd",
                "allow *",
                "mds",
                "allow *",
            ],
            CephDaemon.Manager => ["mon", "profile mgr", "osd", "allow *", "mds", "allow *"],
            CephDaemon.Osd => ["mon", "profile osd", "mgr", "profile osd", "osd", "allow *"],
            CephDaemon.Mds => ["mon", "profile mds", "mgr", "profile mds", "osd", "allow rwx", "mds", "allow"],
            _ =>
            [
                "mon",
                "profile rbd, allow r",
                "osd",
                $"profile rbd pool={CephNames.VolumePool}, allow rw tag cephfs data={CephNames.FileSystem}",
                "mds",
                "allow rw",
            ],
        };
}
