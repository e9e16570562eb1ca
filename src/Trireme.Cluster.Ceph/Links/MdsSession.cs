using System.Net;
using System.Text.Json;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Links;

/// <summary>A client of a metadata server.</summary>
/// <param name="Id">Ceph's number for the client.</param>
/// <param name="Address">As <c>IP:PORT/NONCE</c>, or empty.</param>
/// <param name="IsAwaited">Whether a takeover is waiting for it to reconnect.</param>
/// <param name="IsManager">Whether a Ceph manager opened it.</param>
internal sealed record MdsSession(long Id, string Address, bool IsAwaited, bool IsManager)
{
    /// <summary>Reads the answer to <c>session ls</c>.</summary>
    public static List<MdsSession> ParseAll(string sessions)
    {
        // A standby has no sessions, and answers with an error.
        return sessions.StartsWith('[')
            ? [.. CephClient.Parse(sessions, "session ls").EnumerateArray().Select(Parse)]
            : [];
    }

    public bool IsOn(IReadOnlyList<IPAddress> machines) =>
        IPEndPoint.TryParse(Address.Split('/')[0], out var client) && machines.Contains(client.Address);

    /// <summary>Whether a manager opened it, and the answer to <c>mgr dump</c> shows that the active one did not.</summary>
    public bool IsOfFormerManager(JsonElement managers)
    {
        if (!IsManager || Address.Length == 0 || !managers.TryGetProperty("active_clients", out var clients))
        {
            return false;
        }

        return !clients
            .EnumerateArray()
            .SelectMany(client => client.GetProperty("addrvec").EnumerateArray())
            .Any(address => Address.EndsWith($"/{address.GetProperty("nonce")}", StringComparison.Ordinal));
    }

    private static MdsSession Parse(JsonElement session) =>
        new(
            session.GetProperty("id").GetInt64(),
            ClientDirectory.FindAddress(session.GetProperty("inst").ToString()) ?? "",
            IsAwaited: session.GetProperty("reconnecting").ValueKind == JsonValueKind.True,
            IsManager: session.TryGetProperty("client_metadata", out var metadata)
                && metadata.TryGetProperty(CephConfig.ManagerMark, out _)
        );
}
