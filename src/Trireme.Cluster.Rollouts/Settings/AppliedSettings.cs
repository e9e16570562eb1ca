using System.Text.Json.Serialization;

namespace Trireme.Cluster.Settings;

/// <summary>The content of a machine's <c>settings.json</c>.</summary>
/// <param name="Revision">The revision in effect.</param>
/// <param name="Values">Those of its values that this machine has applied.</param>
/// <param name="Originals">What the machine had before the cluster first set each key.</param>
/// <param name="Last">The way back from the last change, which restores this machine's own edits.</param>
/// <param name="Trial">The way back from a change that has begun and has not passed its health check.</param>
/// <param name="Failure">Why the last change was undone.</param>
internal sealed record AppliedSettings(
    SettingsRevision Revision,
    Dictionary<string, string> Values,
    Dictionary<string, string?> Originals,
    SettingsUndo? Last = null,
    SettingsUndo? Trial = null,
    SettingsFailure? Failure = null
)
{
    /// <summary>Where the file keeps the virtual IP. Release 0.3.0 would erase it if it were among the values.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? VirtualIP { get; init; }

    public AppliedSettings ToStored() =>
        this with
        {
            VirtualIP = Values.GetValueOrDefault(MachineConfig.VirtualIPKey),
            Values = Values.Where(entry => entry.Key != MachineConfig.VirtualIPKey).ToDictionary(),
        };

    public AppliedSettings FromStored() =>
        VirtualIP is null ? this : this with { Values = new(Values) { [MachineConfig.VirtualIPKey] = VirtualIP } };
}

/// <summary>What a change replaces on one machine.</summary>
/// <param name="From">The id of the revision before.</param>
/// <param name="To">The id of the revision after.</param>
/// <param name="Before">The replaced values and file contents.</param>
/// <param name="Changed">The settings whose effective value changes.</param>
internal sealed record SettingsUndo(string From, string To, Dictionary<string, string?> Before, string[] Changed);

/// <summary>What a machine must do to reach a revision.</summary>
/// <param name="Result">Its record afterwards.</param>
/// <param name="Writes">The values and file contents to write.</param>
/// <param name="Undo">The way back.</param>
/// <param name="Config">Its configuration afterwards.</param>
internal sealed record SettingsPlan(
    AppliedSettings Result,
    Dictionary<string, string?> Writes,
    SettingsUndo Undo,
    MachineConfig Config
)
{
    public List<ClusterSetting> Changed => [.. Undo.Changed.Select(ClusterSetting.Find).OfType<ClusterSetting>()];

    public bool ChangesVirtualIP => Undo.Changed.Contains(MachineConfig.VirtualIPKey);

    public bool NeedsTurn => Changed.Exists(setting => setting.NeedsTurnOn(Config.Role));
}
