using System.Net;
using Trireme.Api;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.Sides;

/// <summary>On the leader, carries witnesses' reports from etcd to the API, and their assignments back.</summary>
/// <param name="client">An administrator's.</param>
/// <param name="notes">The witnesses' end.</param>
/// <param name="members">The addresses of etcd's members. A witness that has left keeps its report.</param>
/// <param name="own">This machine's address.</param>
/// <param name="time">The clock.</param>
internal sealed class WitnessRelay(
    IApiClient client,
    WitnessNotes notes,
    Func<IEnumerable<IPAddress>> members,
    IPAddress own,
    TimeProvider time
)
{
    private static readonly TimeSpan s_probeTimeout = TimeSpan.FromSeconds(2);

    /// <returns>Whether a witness has an assignment.</returns>
    public async Task<bool> RoundAsync(CancellationToken cancellationToken)
    {
        var current = (await notes.ListAsync(cancellationToken))
            .Where(witness => members().Contains(IPAddress.Parse(witness.Note.Report.Address)))
            .DistinctBy(witness => witness.Note.Report.Address)
            .OrderBy(witness => witness.Name, StringComparer.Ordinal);
        List<WitnessRecord> records = [];
        var isAnyAssigned = false;
        foreach (var (name, note) in current)
        {
            var secret = await StorageSecrets.FindAsync(
                client,
                ReplicatedStorage.NodeSecretPrefix + name,
                cancellationToken
            );
            var assignment = StorageSecrets.Read(secret, MembersJson.Default.Assignment);
            if (assignment is not null)
            {
                isAnyAssigned = true;
                await notes.AssignAsync(name, note.Recipient, assignment, cancellationToken);
            }

            var address = IPAddress.Parse(note.Report.Address);
            var arbitrates =
                assignment?.Sides is { } plan
                && await SideExchange.AskAsync(
                    own,
                    new(address, CephConfig.WitnessPort),
                    plan.Key,
                    SplitReport.Check,
                    time
                )
                    is not null;
            var isReady =
                arbitrates
                || await PortProbe.TestAsync(new(own, 0), new(address, Ports.SupervisorMetrics), s_probeTimeout, time)
                    != PortState.Silent;
            records.Add(new(name, note.Report, isReady) { Arbitrates = arbitrates });
        }

        await WitnessRecords.WriteAsync(client, [.. records], cancellationToken);
        return isAnyAssigned;
    }
}
