using System.Net;
using System.Security.Cryptography;
using Trireme.Cluster.Balancing;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.Cluster.Membership;

/// <summary>Decides whether etcd compares its data with its peers before it starts.</summary>
/// <remarks>
/// Members that start together accept each other's requests and answer none, so each waits seven seconds per peer
/// and learns nothing. The supervisor compares them once they have a leader.
/// </remarks>
internal static class StartupCheck
{
    /// <summary>Whether there are peers and none of them serves. In doubt, the check runs.</summary>
    public static async Task<bool> IsPointlessAsync(
        MachineDirectory directory,
        IPAddress own,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        List<Uri> peers = [.. KnownEndpoints.Load(directory).Members(own).Skip(1)];
        if (peers.Count == 0 || !MemberData.IsPresent(directory))
        {
            return false;
        }

        try
        {
            using var client = EtcdMembers.CreateClient(directory, peers, time);
            await client.MemberListAsync(linearizable: false, cancellationToken);
            return false;
        }
        catch (Exception error) when (ExpectedFailure.Is(error) || error is CryptographicException)
        {
            return error is StoreUnavailableException;
        }
    }
}
