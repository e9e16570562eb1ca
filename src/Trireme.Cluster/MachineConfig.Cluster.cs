using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <content>Access by key, for settings that are changed through the cluster. An empty value is the default.</content>
public sealed partial record MachineConfig
{
    /// <summary>The value of a setting.</summary>
    public string ValueOf(string key) => SettingOf(key).Get(this) ?? "";

    /// <summary>This configuration with other values.</summary>
    /// <exception cref="ConfigurationException">A value is invalid.</exception>
    public MachineConfig WithValues(IEnumerable<KeyValuePair<string, string>> values)
    {
        var root = ToObject(Kind, s_settings);
        foreach (var (key, value) in values)
        {
            root.SetOrRemove(key, value);
        }

        return Blank.With(root, s_settings) with
        {
            Components = Components,
            Unknown = Unknown,
        };
    }

    /// <summary>This configuration with one value from a flag. The other settings stay exactly as they are.</summary>
    /// <exception cref="ConfigurationException">The value cannot be used.</exception>
    public MachineConfig WithValue(string key, string value) =>
        With(new ApiObject { { key, value } }, [SettingOf(key)]);

    internal static IEnumerable<ClusterSetting> Describe()
    {
        foreach (var setting in s_settings.Where(s => s.Scope != Scope.State))
        {
            var kind = setting switch
            {
                { Scope: Scope.Cluster } => SettingKind.Cluster,
                { IsShared: true } => SettingKind.MachineDefault,
                _ => SettingKind.Machine,
            };
            var isLocal = kind == SettingKind.Machine && !setting.IsSetRemotely;
            yield return new(setting.Key, kind, setting.Meaning)
            {
                Syntax = setting.Syntax,
                Flag = setting.Flag,
                Default = setting.IsRequired ? "" : setting.Get(Blank) ?? "",
                IsSecret = setting.IsSecret,
                ServersOnly = setting.ServersOnly,
                Restarts = setting.Restarts,
                FixedBecause = isLocal ? "each machine sets it in its own config.yaml" : setting.FixedBecause,
            };
        }
    }

    /// <summary>Validates a value strictly, and returns it in its usual spelling.</summary>
    /// <exception cref="ConfigurationException">It is invalid.</exception>
    public static string Normalize(string key, ApiNode value)
    {
        var root = new ApiObject { { key, value } };
        _ = Blank.WithChecked(root, key);
        return SettingOf(key).Syntax.Normalize(root[key]);
    }

    /// <summary>The configuration that results from the cluster's values.</summary>
    /// <param name="directory">The machine.</param>
    /// <param name="defaults">Values that apply unless <c>config.yaml</c> has their key.</param>
    /// <param name="overrides">Values that replace the current ones; null removes an override.</param>
    /// <param name="save">Whether to make it the configuration in effect.</param>
    internal static MachineConfig WithClusterValues(
        MachineDirectory directory,
        IReadOnlyDictionary<string, string> defaults,
        IReadOnlyDictionary<string, string?> overrides,
        bool save
    )
    {
        using var held = save ? MachineFiles.Lock(directory) : null;
        var files = MachineFiles.Read(directory);

        // Release 0.3.0 drops the virtual IP from the cluster's values, so unless config.yaml has one it is an override.
        var hasOwnAddress = files.Settings.ContainsKey(VirtualIPKey);
        files.SetClusterValues(defaults.Where(entry => entry.Key != VirtualIPKey || hasOwnAddress).ToDictionary());
        foreach (var key in overrides.Keys)
        {
            files.SetOverride(key, null);
        }

        var assigned = overrides.Where(o => o.Value is not null).Select(o => KeyValuePair.Create(o.Key, o.Value!));
        var config = Combine(files).WithValues(assigned);
        if (save)
        {
            config.Write(files, files.IsMirrored);
        }

        return config;
    }

    private static Setting SettingOf(string key) =>
        Array.Find(s_settings, s => s.Key == key) ?? throw new ConfigurationException($"unknown setting \"{key}\"");
}
