using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Upgrades;
using Trireme.Primitives;

namespace Trireme.Cluster.Settings;

/// <summary>Where a machine stands with the cluster's settings.</summary>
public enum SettingsState
{
    Current,
    Pending,
    Failed,
    Unavailable,
    Unsupported,
}

/// <summary>One line of <c>trireme config status</c>.</summary>
public sealed record MachineSettings(
    string Name,
    MachineRole Role,
    SettingsState State,
    int? Revision,
    IReadOnlyList<string> Overrides,
    string? Message
)
{
    /// <summary>Whether its version follows a change of the virtual IP. Release 0.3.0 ignores one.</summary>
    public bool CanChangeVirtualIP { get; init; }
}

/// <summary>Collects the reports of all machines, and compares them with what a joining server gets.</summary>
internal sealed class SettingsSurvey(
    MachineDirectory directory,
    MachineConfig config,
    IApiClient admin,
    TimeProvider time
)
{
    public async Task<IReadOnlyList<MachineSettings>> ReadAsync(
        SettingsRevision wanted,
        CancellationToken cancellationToken
    )
    {
        var machines = new List<MachineSettings>();
        foreach (var node in (await admin.ListAsync<Node>(null, null, cancellationToken)).Items)
        {
            var role =
                node.Metadata.Labels?.ContainsKey(WellKnownLabels.ControlPlane) == true
                    ? MachineRole.Server
                    : MachineRole.Worker;

            // After an upgrade is rolled back, the newer version's annotation stays. Older ones name no architecture.
            var isOlder = UpgradeOrders.ReportOf(node) is { Architecture: null };
            var report = isOlder ? null : node.Metadata.Annotations?.GetValueOrDefault(SettingsReport.Annotation);
            machines.Add(Describe(node.Metadata.Name!, role, node.IsUp(), report, wanted));
        }

        var members = await EtcdMembers.ListOwnAsync(directory, config, time, cancellationToken);
        foreach (var witness in members.Where(member => !machines.Exists(m => m.Name == member.Describe())).ToList())
        {
            await using var store = EtcdMembers.OpenStore(directory, config.AdvertiseAddress, time);
            var report = await store.ReadNoteAsync(WitnessSettingsChannel.ReportKey(witness.Name), cancellationToken);
            machines.Add(Describe(witness.Describe(), MachineRole.Witness, witness.IsHealthy, report, wanted));
        }

        return machines;
    }

    private MachineSettings Describe(string name, MachineRole role, bool isUp, string? json, SettingsRevision wanted)
    {
        var report = TryParse(json);
        (SettingsState State, string? Message) status = report switch
        {
            { Failure: { } failure } when failure.Id == wanted.Id => (SettingsState.Failed, failure.Reason),
            not null when report.Id == wanted.Id => (SettingsState.Current, null),
            _ when !isUp => (SettingsState.Unavailable, "it is down, and will catch up when it returns"),
            null => (SettingsState.Unsupported, "it reports no settings: upgrade it if it runs an older version"),
            _ => (SettingsState.Pending, "it has not had its turn yet"),
        };
        var expected = SettingsReport.FingerprintsOf(config with { Role = role });
        var edited = SettingsRevision
            .ChangedKeys(expected, report?.Fingerprints ?? expected)
            .Except(wanted.Values.Keys);
        return new(name, role, status.State, report?.Number, [.. edited.Union(report?.Overrides ?? [])], status.Message)
        {
            CanChangeVirtualIP = report?.CanChangeVirtualIP == true,
        };
    }

    private static SettingsReport? TryParse(string? json)
    {
        try
        {
            return json is null ? null : SettingsJson.Parse(json, SettingsJson.Default.SettingsReport, "The report");
        }
        catch (ConfigurationException)
        {
            return null; // one node must not break the status of all
        }
    }
}
