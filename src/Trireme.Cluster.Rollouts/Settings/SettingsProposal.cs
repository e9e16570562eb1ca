using Trireme.Cluster.Turns;
using Trireme.Primitives;

namespace Trireme.Cluster.Settings;

/// <summary>A changed setting, with values that may be printed.</summary>
public sealed record SettingChange(string Key, string From, string To, IReadOnlyList<string> Restarts);

/// <summary>A change of the cluster's settings that has not been stored yet.</summary>
public sealed record SettingsProposal(SettingsRevision From, SettingsRevision To)
{
    // A Secret holds 1 MiB, and the record has three revisions.
    private const int MaxRevisionBytes = 320 << 10;

    public IReadOnlyList<SettingChange> Changes =>
        [
            .. SettingsRevision
                .ChangedKeys(From.Values, To.Values)
                .Select(key => new SettingChange(
                    key,
                    Printable(From, key),
                    Printable(To, key),
                    ClusterSetting.Find(key)?.Restarts ?? []
                )),
        ];

    /// <summary>Merges wanted values into the current revision.</summary>
    /// <param name="current">The revision in effect.</param>
    /// <param name="wanted">Validated values; an empty one restores the default.</param>
    /// <param name="joined">The configuration that a joining server would get.</param>
    /// <param name="local">The server on which the command runs.</param>
    /// <exception cref="ConfigurationException">A setting cannot be changed.</exception>
    internal static SettingsProposal Merge(
        SettingsRevision current,
        IReadOnlyDictionary<string, string> wanted,
        MachineConfig joined,
        LocalSettings local
    )
    {
        var config = local.Config;
        var (values, baseline) = (current.Values.ToDictionary(), current.Baseline.ToDictionary());
        foreach (var (key, value) in wanted)
        {
            var setting = SettingsDocument.Require(key);
            var isInEffect = setting.Kind == SettingKind.Cluster && Has(config, key, value);
            if (setting.FixedBecause is { } reason)
            {
                if (!isInEffect)
                {
                    throw new ConfigurationException($"{setting.Key} cannot be changed this way: {reason}");
                }
            }
            else if (setting.Kind is SettingKind.Machine or SettingKind.MachineDefault)
            {
                values.Remove(key);
                if (value.Length > 0)
                {
                    values[key] = value;
                }
            }
            else if (values.ContainsKey(key))
            {
                values[key] = value;
            }
            else if (!(isInEffect && Has(joined, key, value)))
            {
                (baseline[key], values[key]) = (local.Read(setting, config), value);
            }
        }

        var next = new SettingsRevision(Rollout.NewId(), current.Number + 1, values, baseline);
        return new SettingsRecord(next).ToJson().Length <= MaxRevisionBytes
            ? new(current, next)
            : throw new ConfigurationException($"The settings would exceed {MaxRevisionBytes >> 10} KiB in total");
    }

    /// <exception cref="PhaseException">There is no earlier revision.</exception>
    internal static SettingsProposal Rollback(SettingsRecord record) =>
        record is { Current: var current, Previous: { } previous }
            ? new(current, new(Rollout.NewId(), current.Number + 1, previous.Values, current.Baseline, previous.Id))
            : throw new PhaseException("There is no earlier revision of the settings to roll back to");

    private static bool Has(MachineConfig config, string key, string value) =>
        config.WithValues([KeyValuePair.Create(key, value)]).ValueOf(key) == config.ValueOf(key);

    private string Printable(SettingsRevision revision, string key) =>
        ClusterSetting.Printable(key, revision.Values.GetValueOrDefault(key) ?? To.Baseline.GetValueOrDefault(key, ""));
}
