using System.Net;
using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Packaging;
using Trireme.Storage;

namespace Trireme.Cluster.Upgrades;

/// <summary>How a machine hears of orders and says what it runs.</summary>
internal interface IUpgradeChannel
{
    /// <summary>The last order; null when there is none.</summary>
    Task<UpgradeOrder?> ReadAsync(CancellationToken cancellationToken);

    /// <summary>Tells the servers; what they know already costs no write.</summary>
    Task ReportAsync(ProgramReport report, CancellationToken cancellationToken);

    /// <summary>Tells people, where the machine has a way to.</summary>
    void Event(string type, string reason, string message);
}

/// <summary>The way of a node: the ConfigMap, and its own Node.</summary>
internal sealed class NodeUpgradeChannel(string machine, IApiClient client, IEventRecorder events, TimeProvider time) : IUpgradeChannel
{
    // A Node may be deleted and come back without what was written at it.
    private static readonly TimeSpan s_reportInterval = TimeSpan.FromMinutes(1);

    private (NodeFacts Facts, long Since)? _said;

    /// <summary>Spares the reads while no upgrade is in progress, and then hides a finished order.</summary>
    public ObjectWatch<ConfigMap>? Watch { get; init; }

    public async Task<UpgradeOrder?> ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            return UpgradeOrders.IsIdle(Watch) ? null : (await new UpgradeOrders(client).ReadAsync(cancellationToken)).Order;
        }
        catch (ApiException e) when (e.Code == HttpStatusCode.Forbidden)
        {
            return null; // a cluster in which no order was ever given has no role for it
        }
    }

    public Task ReportAsync(ProgramReport report, CancellationToken cancellationToken)
    {
        if (_said is not { } last || time.GetElapsedTime(last.Since) > s_reportInterval)
        {
            _said = last = (new NodeFacts(client, machine), time.GetTimestamp());
        }

        return last.Facts.SayAsync(new Dictionary<string, string?> { [ProgramReport.Annotation] = JsonSerializer.Serialize(report, UpgradeJson.Default.ProgramReport) }, cancellationToken);
    }

    public void Event(string type, string reason, string message) => events.OfNode(machine, type, reason, message);
}

/// <summary>The way of a witness: <see cref="StoreNotes"/>, under the name of its member.</summary>
internal sealed class WitnessUpgradeChannel(string member, IRevisionedStore store) : IUpgradeChannel
{
    public async Task<UpgradeOrder?> ReadAsync(CancellationToken cancellationToken) =>
        UpgradeOrders.Parse(await store.ReadNoteAsync(PrefixOf(CpuArchitecture.This) + "order", cancellationToken), UpgradeJson.Default.UpgradeOrder);

    public Task ReportAsync(ProgramReport report, CancellationToken cancellationToken) =>
        store.WriteNoteAsync(KeyOf(CpuArchitecture.This, member), JsonSerializer.Serialize(report, UpgradeJson.Default.ProgramReport), cancellationToken);

    public void Event(string type, string reason, string message)
    {
        // It has no Node. Why it went back stands in its report, and so in the order.
    }

    /// <summary>Lays in, on a server, the order as it stands.</summary>
    public static async Task TellAsync(IRevisionedStore store, UpgradeOrder order, CancellationToken cancellationToken)
    {
        foreach (var architecture in ArchitecturesOf(order.Target()))
        {
            var text = JsonSerializer.Serialize(order.For(architecture)!, UpgradeJson.Default.UpgradeOrder);
            await store.WriteNoteAsync(PrefixOf(architecture) + "order", text, cancellationToken);
        }
    }

    /// <summary>What the witness of a member says of itself; null when it says nothing.</summary>
    public static async Task<ProgramReport?> HearAsync(IRevisionedStore store, EtcdMember member, UpgradeTarget target, CancellationToken cancellationToken)
    {
        foreach (var architecture in ArchitecturesOf(target))
        {
            var text = await store.ReadNoteAsync(KeyOf(architecture, member.Name), cancellationToken);
            if (UpgradeOrders.Parse(text, UpgradeJson.Default.ProgramReport) is { } report)
            {
                return report with { Architecture = architecture };
            }
        }

        return null;
    }

    private static IEnumerable<string> ArchitecturesOf(UpgradeTarget target) =>
        target.Builds?.Keys.Intersect(CpuArchitecture.All) ?? [CpuArchitecture.This];

    // Each architecture has its own copy of the order, under the name that .NET has for it.
    private static string PrefixOf(string architecture) =>
        architecture == CpuArchitecture.Arm64 ? "trireme/upgrades/Arm64/" : "trireme/upgrades/X64/";

    private static string KeyOf(string architecture, string member) => $"{PrefixOf(architecture)}members/{member}";
}
