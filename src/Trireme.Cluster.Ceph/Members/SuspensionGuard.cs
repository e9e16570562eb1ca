using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>Readmits this node's suspended OSDs when another node's OSD fails.</summary>
/// <remarks>The leader does that too, but the same failure may have taken the control plane with it.</remarks>
internal sealed class SuspensionGuard(CephDirectory directory, CephClient ceph, ILogger logger)
{
    /// <returns>Whether there is a suspension to watch.</returns>
    public async Task<bool> RoundAsync(int[] suspended, CancellationToken cancellationToken)
    {
        if (suspended.Length == 0)
        {
            return false;
        }

        var own = CephDaemon.Enabled(directory);
        var osds = CephMaps.OsdsOf(await ceph.QueryAsync(new("osd dump"), cancellationToken));
        var isNeeded = osds.Any(osd => osd is { IsUp: false, UpFrom: > 0 } && !own.Exists(d => d.Entity == osd.Name));
        foreach (var osd in osds.Where(osd => isNeeded && osd.IsKeptDown && suspended.Contains(osd.Id)))
        {
            // The node's key may only read the map.
            var keyring = new CephDaemon(CephDaemon.Osd, $"{osd.Id}").KeyringIn(directory);
            using var asOsd = new CephClient(new(directory.Config, osd.Name, keyring));
            await asOsd.RunAsync(Suspension.SetFlag(osd.Id, isSet: false), cancellationToken);
            logger.LogWarning("Readmitted {Osd}, because another node's disk is down", osd.Name);
        }

        return true;
    }
}
