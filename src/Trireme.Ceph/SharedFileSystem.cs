namespace Trireme.Ceph;

/// <summary>Creates CephFS at its first use, so that other clusters need no metadata servers.</summary>
public static class SharedFileSystem
{
    /// <summary>Creates the file system if it is missing, and returns whether a metadata server is active.</summary>
    public static async Task<bool> EnsureAsync(CephClient ceph, CancellationToken cancellationToken)
    {
        var query = ceph.QueryAsync(
            new CephCommand("fs get") { ["fs_name"] = CephNames.FileSystem },
            cancellationToken
        );
        if (await query.IgnoreAsync(CephException.NotFound))
        {
            var servers = (await query).GetProperty("mdsmap").GetProperty("info").EnumerateObject();
            return servers.Any(server => server.Value.GetProperty("state").GetString() == "up:active");
        }

        await CreatePoolAsync(ceph, CephNames.FileSystemMetadataPool, 8, cancellationToken);
        await CreatePoolAsync(ceph, CephNames.FileSystemDataPool, 16, cancellationToken);
        var create = new CephCommand("fs new")
        {
            ["fs_name"] = CephNames.FileSystem,
            ["metadata"] = CephNames.FileSystemMetadataPool,
            ["data"] = CephNames.FileSystemDataPool,
        };
        await ceph.RunAsync(create, cancellationToken);
        return false;
    }

    // The number of copies comes from the cluster's defaults. With two sides, the storage leader then corrects it.
    private static async Task CreatePoolAsync(
        CephClient ceph,
        string name,
        int placementGroups,
        CancellationToken cancellationToken
    )
    {
        var query = new CephCommand("osd pool get") { ["pool"] = CephNames.VolumePool, ["var"] = "crush_rule" };
        var create = new CephCommand("osd pool create")
        {
            ["pool"] = name,
            ["pg_num"] = placementGroups,
            ["pool_type"] = "replicated",
            ["rule"] = (await ceph.QueryAsync(query, cancellationToken)).GetProperty("crush_rule").GetString(),
        };
        await ceph.RunAsync(create, cancellationToken);
    }
}
