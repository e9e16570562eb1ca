using System.Text.Json;
using Trireme.Primitives;

namespace Trireme.Cluster.Settings;

/// <summary>Writes the cluster's settings to a machine's disk, so that a crash at any point can be undone.</summary>
internal sealed class LocalSettings(MachineDirectory directory)
{
    private readonly string _path = Path.Combine(directory.Root, "settings.json");

    /// <summary>What the components use. It lacks edits of <c>config.yaml</c> that await a restart.</summary>
    public Func<MachineConfig>? Running { get; init; }

    public MachineConfig Config =>
        MachineConfig.TryLoad(directory) ?? throw new ConfigurationException($"{directory.Config} does not exist");

    /// <summary>Changes with the files that <see cref="Report"/> reads.</summary>
    public FileStamp? Stamp() =>
        FileStamp.Of(
            ClusterSetting
                .All.Select(setting => setting.FileName)
                .OfType<string>()
                .Select(directory.Within)
                .Concat([_path, directory.Config, directory.State, .. directory.WebhookFiles()])
        );

    /// <exception cref="ConfigurationException">The file is damaged.</exception>
    public AppliedSettings Load() =>
        File.Exists(_path)
            ? SettingsJson.Parse(File.ReadAllText(_path), SettingsJson.Default.AppliedSettings, _path).FromStored()
            : new(SettingsRevision.Initial, [], []);

    /// <summary>The value that a setting has on this machine.</summary>
    public string Read(ClusterSetting setting, MachineConfig config)
    {
        if (setting.FileName is null)
        {
            return config.ValueOf(setting.Key);
        }

        var path = directory.Within(setting.FileName);
        return File.Exists(path) ? File.ReadAllText(path) : "";
    }

    /// <summary>Plans a change. Only keys whose cluster value has changed are touched, so other edits stay.</summary>
    /// <param name="target">The revision to reach.</param>
    /// <param name="isJoining">Whether the machine's values are copies of the cluster's, and not its own.</param>
    public SettingsPlan Plan(SettingsRevision target, bool isJoining = false)
    {
        var (applied, config) = (Load(), Config);
        var values = target.Values.Where(entry => Concerns(entry.Key)).ToDictionary();
        var originals = applied.Originals.Where(entry => values.ContainsKey(entry.Key)).ToDictionary();
        var isRollback = applied.Last?.From == target.Id || applied.Last?.From == target.Restores;
        var restored = isRollback ? applied.Last?.Before : null;
        Dictionary<string, string?> writes = [],
            before = [];
        var settings = new List<ClusterSetting>();
        foreach (var key in SettingsRevision.ChangedKeys(applied.Values, values))
        {
            if (ClusterSetting.Find(key) is not { } setting)
            {
                continue; // a newer version applied it
            }

            settings.Add(setting);
            var wanted = values.GetValueOrDefault(key);
            if (setting.Kind == SettingKind.MachineDefault)
            {
                // Only a value for this very machine overrides its config.yaml.
                if (ClusterSetting.MachineOf(key) is not null)
                {
                    (before[key], writes[key]) = (applied.Values.GetValueOrDefault(key), wanted);
                }
            }
            else if (!Concerns(key))
            {
                writes[key] = ""; // a demoted server forgets the servers' secrets
            }
            else
            {
                before[key] = Read(setting, config);
                writes[key] = restored?.GetValueOrDefault(key)
                    ?? wanted
                    ?? applied.Originals.GetValueOrDefault(key)
                    ?? "";
                if (wanted is not null)
                {
                    var isCopy = isJoining || before[key] == wanted;
                    originals.TryAdd(key, isCopy ? target.Baseline.GetValueOrDefault(key, "") : before[key]);
                }
            }
        }

        var after = Configure(values, writes, save: false);
        var changed = settings.Where(s => Differs(s, config) || Differs(s, Running?.Invoke() ?? config));
        var undo = new SettingsUndo(applied.Revision.Id, target.Id, before, [.. changed.Select(s => s.Key).Distinct()]);

        // A joining or restored machine has no record, but already has values of later revisions.
        var hasHistory = !isJoining && File.Exists(_path);
        return new(new(target, values, originals, hasHistory ? undo : null), writes, undo, after);

        bool Differs(ClusterSetting s, MachineConfig from) =>
            Read(s, from) != (s.FileName is null ? after.ValueOf(s.Key) : writes[s.Key]);

        bool Concerns(string key) => ClusterSetting.Concerns(key, config.Name, config.Role);
    }

    /// <summary>Whether the machine has a revision, including the keys that a new role or version adds.</summary>
    public bool Has(SettingsRevision revision)
    {
        var (applied, config) = (Load(), Config);
        var values = revision.Values.Where(entry => ClusterSetting.Concerns(entry.Key, config.Name, config.Role));
        return File.Exists(_path)
            && applied.Revision.Id == revision.Id
            && SettingsRevision.ChangedKeys(applied.Values, values.ToDictionary()).Count == 0;
    }

    /// <summary>Whether a configuration returns to the virtual IP that this machine had before its last change.</summary>
    public bool RestoresVirtualIP(MachineConfig next) =>
        Load().Last?.Before.GetValueOrDefault(MachineConfig.VirtualIPKey) == next.ValueOf(MachineConfig.VirtualIPKey);

    /// <summary>Applies a revision before the components start.</summary>
    public void Join(SettingsRevision revision)
    {
        if (!Has(revision))
        {
            var plan = Plan(revision, isJoining: true);
            BackUp(plan);
            Write(plan.Result.Values, plan.Writes);
            Commit(plan);
        }
    }

    /// <summary>Removes the servers' settings from a machine that has become a worker.</summary>
    public void ForgetServerSettings()
    {
        var secrets = ClusterSetting.All.Where(s => s is { ServersOnly: true, Kind: SettingKind.Cluster });
        var plan = Plan(Load().Revision.For(MachineRole.Worker), isJoining: true);
        Write(plan.Result.Values, plan.Writes);
        Commit(plan);
        MachineConfig.Update(directory, config =>
            config.WithValues(secrets.Select(s => KeyValuePair.Create(s.Key, "")))
        );
    }

    /// <summary>Records the way back, and then writes the change.</summary>
    public void Begin(SettingsPlan plan)
    {
        BackUp(plan);
        Save(Load() with { Trial = plan.Undo, Failure = null });
        Write(plan.Result.Values, plan.Writes);
    }

    public void Commit(SettingsPlan plan) => Save(plan.Result);

    /// <summary>Writes back what a change replaced. It counts as unfinished until <see cref="Fail"/>.</summary>
    public void Revert(SettingsUndo trial) => Write(Load().Values, trial.Before);

    public void Fail(string id, string reason) => Save(Load() with { Trial = null, Failure = new(id, reason) });

    /// <summary>Writes the cluster's files that are missing: deleting a local version ends the override.</summary>
    public void RestoreMissingFiles()
    {
        foreach (var (key, value) in Load().Values.Where(entry => entry.Value is { Length: > 0 }))
        {
            if (
                ClusterSetting.Find(key) is { FileName: { } name } setting
                && !File.Exists(directory.Within(name))
                && setting.IsSentTo(Config.Role)
            )
            {
                PrivateFile.Write(directory.Within(name), value, durable: true);
            }
        }
    }

    public SettingsReport Report()
    {
        var (applied, config) = (Load(), Config);
        var defaults = Defaults(applied.Values);
        var expected = config.WithValues(
            ClusterSetting
                .All.Where(s =>
                    s is { Kind: SettingKind.MachineDefault } or { Kind: SettingKind.Cluster, IsSecret: true }
                )
                .Select(s => KeyValuePair.Create(s.Key, ""))
                .Concat(defaults)
        );
        var webhooks = directory
            .WebhookFiles()
            .Select(file => ClusterSetting.Find(Path.GetRelativePath(directory.Root, file)));
        var overrides = ClusterSetting
            .All.Concat(webhooks.OfType<ClusterSetting>())
            .Where(s => s.FixedBecause is null && s.IsSentTo(config.Role) && Read(s, config) != Expected(s))
            .Select(s => s.Key);
        return new(
            applied.Revision.Id,
            applied.Revision.Number,
            [.. overrides.Order(StringComparer.Ordinal)],
            SettingsReport.FingerprintsOf(config),
            applied.Failure,
            CanChangeVirtualIP: true
        );

        string Expected(ClusterSetting setting) =>
            setting.FileName is null
                ? expected.ValueOf(setting.Key)
                : applied.Values.GetValueOrDefault(setting.Key, "");
    }

    private static Dictionary<string, string> Defaults(Dictionary<string, string> values)
    {
        // KEY@MACHINE sorts after KEY, and so replaces it.
        var defaults = new Dictionary<string, string>();
        foreach (var (key, value) in values.OrderBy(entry => entry.Key, StringComparer.Ordinal))
        {
            if (ClusterSetting.Find(key) is { FileName: null } setting)
            {
                defaults[setting.Key] = value;
            }
        }

        return defaults;
    }

    private MachineConfig Configure(Dictionary<string, string> values, Dictionary<string, string?> writes, bool save)
    {
        var overrides = writes
            .Where(entry => ClusterSetting.Find(entry.Key) is { FileName: null })
            .ToDictionary(entry => ClusterSetting.Find(entry.Key)!.Key, entry => entry.Value);
        return MachineConfig.WithClusterValues(directory, Defaults(values), overrides, save);
    }

    private void Write(Dictionary<string, string> values, Dictionary<string, string?> writes)
    {
        // Files in webhooks/ are written before the configuration that names them, and removed after it.
        var ordered = writes.OrderBy(w =>
            w.Key.Contains('/', StringComparison.Ordinal) == string.IsNullOrEmpty(w.Value)
        );
        foreach (var (key, content) in ordered)
        {
            if (ClusterSetting.Find(key)?.FileName is not { } name)
            {
                continue;
            }

            var path = directory.Within(name);
            if (content is { Length: > 0 })
            {
                PrivateFile.Write(path, content, durable: true);
            }
            else if (File.Exists(path))
            {
                // A plain delete could be lost in a power failure.
                var removed = Path.Combine(directory.Root, "settings.removed");
                AtomicFile.Move(path, removed);
                File.Delete(removed);
            }
        }

        Configure(values, writes, save: true);
    }

    private void BackUp(SettingsPlan plan)
    {
        var applied = Load();
        foreach (var setting in plan.Changed)
        {
            var content = plan.Undo.Before.GetValueOrDefault(setting.Key) ?? "";
            var isHandWritten = content.Length > 0 && content != applied.Values.GetValueOrDefault(setting.Key);
            if (setting.FileName is { } name && isHandWritten)
            {
                PrivateFile.Write(Path.Combine(directory.Former, "settings", name), content, durable: true);
            }
        }
    }

    private void Save(AppliedSettings applied) =>
        PrivateFile.Write(
            _path,
            JsonSerializer.Serialize(applied.ToStored(), SettingsJson.Default.AppliedSettings),
            durable: true
        );
}
