using Trireme.Cluster.Settings;

namespace Trireme.Cluster.Diagnostics;

/// <summary>What sets a machine apart from one that only follows the cluster's settings.</summary>
/// <param name="DataDirectory">Its data directory.</param>
/// <param name="Values">The machine settings whose value it does not inherit. None is secret.</param>
public sealed record OwnSettings(string DataDirectory, Dictionary<string, string> Values)
{
    /// <summary>The hand-written files that no setting describes, relative to the data directory.</summary>
    public IReadOnlyList<string> OtherFiles { get; set; } = [];

    public static OwnSettings Read(MachineDirectory directory)
    {
        var local = new LocalSettings(directory);
        var (config, shared) = (local.Config, local.Load().Values);
        var files = MachineFiles.Read(directory);
        var values = new Dictionary<string, string>();
        foreach (var key in ClusterSetting.All.Where(IsOfMachine).Select(setting => setting.Key))
        {
            var value = config.ValueOf(key);
            var inherited = config.WithValues([new(key, shared.GetValueOrDefault(key) ?? "")]).ValueOf(key);

            // A switch that is on by default has no text while it is on.
            value = value.Length == 0 && inherited == "false" ? "true" : value;

            // A line in config.yaml also hides the cluster's next value, unless a rollout maintains that line.
            var isPinned = shared.ContainsKey(key) && !files.IsMirrored && files.Settings[key] is not null;
            if (value.Length > 0 && (value != inherited || isPinned))
            {
                values[key] = value;
            }
        }

        return new(directory.Root, values) { OtherFiles = ListOtherFiles(directory) };
    }

    private static List<string> ListOtherFiles(MachineDirectory directory) =>
        [
            .. new[] { directory.Manifests, directory.ContainerdDropIns }
                .Where(Directory.Exists)
                .SelectMany(Directory.GetFiles)
                .Except([directory.Within(ClusterSetting.Find(ClusterSetting.ContainerdKey)!.FileName!)])
                .Append(directory.EncryptionConfig)
                .Where(File.Exists)
                .Select(path => Path.GetRelativePath(directory.Root, path))
                .Order(StringComparer.Ordinal),
        ];

    private static bool IsOfMachine(ClusterSetting setting) =>
        setting
            is {
                Kind: SettingKind.Machine or SettingKind.MachineDefault,
                IsSecret: false,
                Key: not ("name" or "role")
            };
}
