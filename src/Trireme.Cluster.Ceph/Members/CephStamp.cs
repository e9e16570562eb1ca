using System.Text.Json;
using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <summary>Changes with Ceph's maps, quorum, health checks and placement groups, but not with its traffic.</summary>
internal sealed record CephStamp(string Text)
{
    private static readonly string[] s_parts = ["health", "election_epoch", "monmap", "osdmap", "mgrmap"];

    // Short, because the round that follows has its own deadlines for a Ceph that is silent.
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1);

    /// <summary>Costs one command. Null if Ceph does not answer promptly, or in another format.</summary>
    public static async Task<CephStamp?> ReadAsync(
        CephClient ceph,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var query = ceph.QueryAsync(new("status"), cancellationToken);
            return Of(await query.WaitAsync(s_timeout, time, cancellationToken));
        }
        catch (Exception error) when (error is CephException or TimeoutException or KeyNotFoundException)
        {
            return null;
        }
    }

    private static CephStamp Of(JsonElement status)
    {
        var groups = CephMaps.Items(status.GetProperty("pgmap"), "pgs_by_state");
        return new(string.Join(' ', s_parts.Select(part => status.GetProperty(part)).Concat(groups)));
    }
}
