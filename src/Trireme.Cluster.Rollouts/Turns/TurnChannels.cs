using System.Text;
using System.Text.Json;
using Trireme.Client;
using Trireme.Cluster.Membership;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.Cluster.Turns;

/// <summary>How a machine learns of its turn and reports on it.</summary>
internal interface ITurnChannel
{
    /// <summary>A consistent read of the latest rollout, and the datastore's revision.</summary>
    Task<(Rollout? Rollout, long Revision)> ReadAsync(CancellationToken cancellationToken);

    /// <summary>Returns when the rollout may have changed, and at least every 30 s.</summary>
    Task WaitAsync(long revision, CancellationToken cancellationToken);

    Task ReportAsync(TurnReport report, CancellationToken cancellationToken);
}

/// <summary>A node watches the ConfigMap and annotates its own Node.</summary>
internal sealed class NodeTurnChannel(string machine, IApiClient client, TimeProvider time) : ITurnChannel
{
    private static readonly TimeSpan s_resync = TimeSpan.FromSeconds(30);

    private readonly RolloutStore _store = new(client);

    public async Task<(Rollout? Rollout, long Revision)> ReadAsync(CancellationToken cancellationToken)
    {
        var stored = await _store.LoadAsync(cancellationToken);
        return (stored.Record.Latest, stored.Revision);
    }

    public Task WaitAsync(long revision, CancellationToken cancellationToken) =>
        _store.WaitForChangeAsync(revision, s_resync, time, cancellationToken);

    public Task ReportAsync(TurnReport report, CancellationToken cancellationToken)
    {
        var json = JsonSerializer.Serialize(report, TurnJson.Default.TurnReport);
        var annotations = new Dictionary<string, string?> { [TurnReport.Annotation] = json };
        return new NodeFacts(client, machine).SayAsync(annotations, cancellationToken);
    }
}

/// <summary>A witness has no API access, so the conductor copies the rollout to a key in etcd.</summary>
internal sealed class WitnessTurnChannel(string machine, IRevisionedStore store, TimeProvider time) : ITurnChannel
{
    private const string RolloutKey = "trireme/turns/rollout";
    private const string ReportPrefix = "trireme/turns/reports/";

    // Cheaper than a watch of etcd, which reports progress every second.
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromSeconds(5);

    public static Task PublishAsync(IRevisionedStore store, Rollout? rollout, CancellationToken cancellationToken) =>
        store.WriteNoteAsync(RolloutKey, new RolloutRecord { Latest = rollout }.ToJson(), cancellationToken);

    public static async Task<TurnReport?> ReadReportAsync(
        IRevisionedStore store,
        string witness,
        CancellationToken cancellationToken
    ) =>
        TurnJson.TryRead(
            await store.ReadNoteAsync(ReportPrefix + witness, cancellationToken),
            TurnJson.Default.TurnReport
        );

    public async Task<(Rollout? Rollout, long Revision)> ReadAsync(CancellationToken cancellationToken)
    {
        var (entry, revision) = await store.GetAsync(RolloutKey, null, cancellationToken);
        var json = entry is null ? null : Encoding.UTF8.GetString(entry.Value.Span);
        return (RolloutRecord.Parse(json).Latest, revision.Value);
    }

    public Task WaitAsync(long revision, CancellationToken cancellationToken) =>
        Polling.NextAsync(s_pollInterval, time, cancellationToken);

    public Task ReportAsync(TurnReport report, CancellationToken cancellationToken) =>
        store.WriteNoteAsync(
            ReportPrefix + machine,
            JsonSerializer.Serialize(report, TurnJson.Default.TurnReport),
            cancellationToken
        );
}
