using System.Text.Json;
using Trireme.Client;
using Trireme.Cluster.Membership;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.Cluster.Settings;

/// <summary>How a machine receives settings and reports on them.</summary>
internal interface ISettingsChannel
{
    /// <summary>The settings, confirmed by a quorum; null if the cluster has none yet.</summary>
    Task<SettingsRecord?> ReadAsync(CancellationToken cancellationToken);

    /// <summary>Waits until the settings may differ from these.</summary>
    Task WaitForChangeAsync(SettingsRecord? known, CancellationToken cancellationToken);

    Task ReportAsync(SettingsReport report, CancellationToken cancellationToken);
}

/// <summary>A node reads a Secret, and annotates its Node.</summary>
internal sealed class NodeSettingsChannel(string machine, IApiClient client, SettingsSecret secret) : ISettingsChannel
{
    private readonly NodeFacts _facts = new(client, machine);

    public Task<SettingsRecord?> ReadAsync(CancellationToken cancellationToken) => secret.ReadAsync(cancellationToken);

    public Task WaitForChangeAsync(SettingsRecord? known, CancellationToken cancellationToken) =>
        secret.WaitForChangeAsync(known, cancellationToken);

    public Task ReportAsync(SettingsReport report, CancellationToken cancellationToken) =>
        _facts.SayAsync(
            new Dictionary<string, string?>
            {
                [SettingsReport.Annotation] = JsonSerializer.Serialize(report, SettingsJson.Default.SettingsReport),
            },
            cancellationToken
        );
}

/// <summary>A witness has no API access, and uses keys in etcd.</summary>
internal sealed class WitnessSettingsChannel(string member, IRevisionedStore store, TimeProvider time)
    : ISettingsChannel
{
    public const string RecordKey = "trireme/settings/record";

    private static readonly TimeSpan s_poll = TimeSpan.FromSeconds(2);

    public static string ReportKey(string member) => $"trireme/settings/members/{member}";

    public async Task<SettingsRecord?> ReadAsync(CancellationToken cancellationToken) =>
        await store.ReadNoteAsync(RecordKey, cancellationToken) is { } json
            ? SettingsJson.Parse(json, SettingsJson.Default.SettingsRecord, $"etcd key {RecordKey}")
            : null;

    public async Task WaitForChangeAsync(SettingsRecord? known, CancellationToken cancellationToken)
    {
        while ((await ReadAsync(cancellationToken))?.ToJson() == known?.ToJson())
        {
            await Polling.NextAsync(s_poll, time, cancellationToken);
        }
    }

    public Task ReportAsync(SettingsReport report, CancellationToken cancellationToken) =>
        store.WriteNoteAsync(
            ReportKey(member),
            JsonSerializer.Serialize(report, SettingsJson.Default.SettingsReport),
            cancellationToken
        );
}
