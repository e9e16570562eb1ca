using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Trireme.Cluster.Turns;
using Trireme.Primitives;

namespace Trireme.Cluster.Settings;

/// <summary>One version of the cluster's settings.</summary>
/// <param name="Id">Unique, unlike the number, which repeats after a failed change or a restore.</param>
/// <param name="Number">Counts the changes.</param>
/// <param name="Values">The settings that have been set. Machines keep their own values for all others.</param>
/// <param name="Baseline">What each setting was before it was first set, for machines that joined later.</param>
/// <param name="Restores">The id of the revision that this one rolls back to.</param>
public sealed record SettingsRevision(
    string Id,
    int Number,
    Dictionary<string, string> Values,
    Dictionary<string, string> Baseline,
    string? Restores = null
)
{
    public static SettingsRevision Initial => new("initial", 0, [], []);

    internal SettingsRevision For(MachineRole role)
    {
        return this with
        {
            Values = Values.Where(IsSent).ToDictionary(),
            Baseline = Baseline.Where(IsSent).ToDictionary(),
        };

        bool IsSent(KeyValuePair<string, string> entry) => ClusterSetting.Find(entry.Key)?.IsSentTo(role) == true;
    }

    /// <summary>This revision with another value. It gets a new id, so that machines look at it again.</summary>
    internal SettingsRevision With(string key, string value) =>
        this with
        {
            Id = Rollout.NewId(),
            Values = new(Values) { [key] = value },
            Baseline = new(Baseline) { [key] = value },
        };

    internal static List<string> ChangedKeys(Dictionary<string, string> from, Dictionary<string, string> to) =>
        [
            .. from
                .Keys.Union(to.Keys)
                .Where(key => from.GetValueOrDefault(key) != to.GetValueOrDefault(key))
                .Order(StringComparer.Ordinal),
        ];
}

/// <summary>The cluster's settings.</summary>
/// <param name="Current">What every machine should have.</param>
/// <param name="Pending">What is being rolled out. A machine takes it only in its turn.</param>
/// <param name="Previous">What a manual rollback returns to.</param>
/// <param name="Failure">Why the last change was rolled back.</param>
public sealed record SettingsRecord(
    SettingsRevision Current,
    SettingsRevision? Pending = null,
    SettingsRevision? Previous = null,
    string? Failure = null
)
{
    /// <summary>The part that machines of a role may read.</summary>
    internal SettingsRecord For(MachineRole role) => new(Current.For(role), Pending?.For(role));

    internal SettingsRecord Commit(SettingsRevision revision) =>
        new(
            revision,
            Previous: SettingsRevision.ChangedKeys(Current.Values, revision.Values).Count > 0 ? Current : Previous
        );

    internal SettingsRevision? Find(string id) => new[] { Pending, Current }.FirstOrDefault(r => r?.Id == id);

    internal string ToJson() => JsonSerializer.Serialize(this, SettingsJson.Default.SettingsRecord);
}

/// <summary>What a machine reports. It holds keys, and no values.</summary>
internal sealed record SettingsReport(
    string Id,
    int Number,
    string[] Overrides,
    Dictionary<string, string> Fingerprints,
    SettingsFailure? Failure = null,
    bool CanChangeVirtualIP = false
)
{
    public const string Annotation = "trireme.dev/settings";

    /// <summary>
    /// Hashes of the cluster settings that are not at their defaults. They reveal edits of settings that date from
    /// <c>trireme init</c>, which no revision has.
    /// </summary>
    public static Dictionary<string, string> FingerprintsOf(MachineConfig config)
    {
        var defaults = MachineConfig.ParseWishes(null, "", config.Role);
        return ClusterSetting
            .All.Where(s => s is { Kind: SettingKind.Cluster, IsSecret: false } && s.IsSentTo(config.Role))
            .Where(s => config.ValueOf(s.Key) != defaults.ValueOf(s.Key))
            .ToDictionary(
                s => s.Key,
                s => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(config.ValueOf(s.Key))))[..8]
            );
    }
}

/// <summary>Why a machine did not keep a revision.</summary>
internal sealed record SettingsFailure(string Id, string Reason);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(SettingsRecord))]
[JsonSerializable(typeof(SettingsReport))]
[JsonSerializable(typeof(AppliedSettings))]
internal sealed partial class SettingsJson : JsonSerializerContext
{
    /// <exception cref="ConfigurationException">It is damaged.</exception>
    public static T Parse<T>(string json, JsonTypeInfo<T> type, string source)
    {
        try
        {
            return JsonSerializer.Deserialize(json, type) ?? throw new JsonException();
        }
        catch (JsonException)
        {
            throw new ConfigurationException($"{source} is damaged: delete it, and it will be recreated");
        }
    }
}
