using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <content>
/// Loading and saving. <c>config.yaml</c> belongs to the operator and is written only when the machine is set up.
/// Everything that the machine learns or changes goes to <c>state.yaml</c>. See <see cref="MachineFiles.IsMirrored"/>
/// for the one exception.
/// </content>
public sealed partial record MachineConfig
{
    private const string Header = """
        # Your settings for this machine. Trireme records what it learns or changes in state.yaml, beside this file.
        # 'trireme config print' explains every setting and shows the values in effect.

        """;

    /// <summary>The keys that binaries without <c>state.yaml</c> know. This list never grows.</summary>
    private static readonly string[] s_mirroredKeys = """
        name role zone advertiseAddress secondAddress schedulable engines engineFolder fenceProgram fenceAfter bgpPeers
        bgpAS virtualIP virtualIPMode controlPlaneEndpoint podCIDR serviceCIDR clusterDomain nodeLocalDNS overlay
        proxyHealthz podSecrets ingress ingressAccessLog runtimeConfig featureGates etcdQuota replaceAfter etcdServers
        etcdCAFile etcdCertFile etcdKeyFile snapshotInterval snapshotKeep snapshotKeepFor snapshotTarget formerAddress
        etcdMember etcdInitialCluster etcdJoinsExisting standsBy createdCluster components
        """.Split(' ', '\n');

    internal static IEnumerable<string> StateKeys =>
        s_settings.Where(s => s.Scope == Scope.State).Select(s => s.Key).Append(ComponentsKey);

    /// <summary>Reads the configuration in effect; null when there is no <c>config.yaml</c>.</summary>
    /// <exception cref="ConfigurationException">A file is damaged or missing; the message says which.</exception>
    public static MachineConfig? TryLoad(MachineDirectory directory) =>
        MachineFiles.TryRead(directory) is { } files ? Combine(files) : null;

    /// <summary>Makes this the configuration in effect, durably. To change a part, use <see cref="Update"/>.</summary>
    /// <exception cref="IOException">The disk is full or broken, or another process does not release the lock.</exception>
    public void Save(MachineDirectory directory) => CreateOrUpdate(directory, _ => this);

    /// <summary>Reads, changes and saves the configuration under a lock that all processes of the machine share.</summary>
    /// <returns>The changed configuration.</returns>
    /// <exception cref="ConfigurationException">The machine is not set up, or a file is damaged.</exception>
    /// <exception cref="IOException">As <see cref="Save"/>.</exception>
    public static MachineConfig Update(MachineDirectory directory, Func<MachineConfig, MachineConfig> change)
    {
        using var held = MachineFiles.Lock(directory);
        var files = MachineFiles.Read(directory);
        var changed = change(Combine(files));
        changed.Write(files, files.IsMirrored);
        return changed;
    }

    /// <summary>As <see cref="Update"/>, but the change is given null on a machine that is not set up yet.</summary>
    public static MachineConfig CreateOrUpdate(MachineDirectory directory, Func<MachineConfig?, MachineConfig> change)
    {
        PrivateFile.CreateDirectory(directory.Root);
        using var held = MachineFiles.Lock(directory);
        var files = MachineFiles.TryRead(directory);
        var changed = change(files is null ? null : Combine(files));
        changed.Write(files ?? MachineFiles.New(directory, changed.InitialYaml()), files is { IsMirrored: true });
        return changed;
    }

    /// <summary>Whether <c>config.yaml</c> holds a copy of the state for binaries that read no other file.</summary>
    public static bool IsStateMirrored(MachineDirectory directory) =>
        MachineFiles.TryRead(directory) is { IsMirrored: true };

    /// <summary>Adds that copy to <c>config.yaml</c> or removes it. Comments and other lines stay.</summary>
    /// <exception cref="ConfigurationException">As <see cref="Update"/>.</exception>
    public static void MirrorState(MachineDirectory directory, bool mirror)
    {
        using var held = MachineFiles.Lock(directory);
        var files = MachineFiles.Read(directory);
        var config = Combine(files);
        if (!mirror)
        {
            files.Settings.RemoveAll(StateKeys.Contains);
        }

        config.Write(files, mirror);
    }

    /// <summary>The content of <c>state.yaml</c> as the next save would leave it, without secrets.</summary>
    /// <exception cref="ConfigurationException">As <see cref="Update"/>.</exception>
    public static string StateYaml(MachineDirectory directory)
    {
        var files = MachineFiles.Read(directory);
        Combine(files).Distribute(files, files.IsMirrored);
        foreach (var secret in s_settings.Where(s => s.IsSecret))
        {
            files.Hide(secret.Key);
        }

        return YamlDocuments.ToYaml(files.State);
    }

    /// <summary>This configuration with every change that another process has made between two readings.</summary>
    public MachineConfig WithChanges(MachineConfig before, MachineConfig after)
    {
        var root = ToObject(Kind, s_settings);
        var changed = s_settings.Where(s => s.Get(before) != s.Get(after)).ToList();
        changed.ForEach(s => root.SetOrRemove(s.Key, s.Get(after)));
        return (changed.Count == 0 ? this : Blank.With(root, s_settings)) with
        {
            Components = before.Components.SequenceEqual(after.Components) ? Components : after.Components,
            Unknown = after.Unknown,
        };
    }

    private static MachineConfig Combine(MachineFiles files)
    {
        // Parsed alone first, so that an error names the file that has it.
        var settings = Parse(files.ConfigText, files.Directory.Config);
        if (!files.HasState)
        {
            return settings;
        }

        var root = files.Settings.Clone();
        foreach (var key in s_settings.Select(s => s.Key).Append(ComponentsKey))
        {
            // An older binary may have changed these in config.yaml since state.yaml was written.
            if (!(files.IsMirrored && s_mirroredKeys.Contains(key)))
            {
                root[key] = StateKeys.Contains(key) ? files.State[key] : files.ValueInEffect(key);
            }
        }

        return Parse(YamlDocuments.ToYaml(root), files.Directory.State);
    }

    // A joining machine learns the cluster's settings: its operator has not chosen them.
    private string InitialYaml()
    {
        var chosen = s_settings.Where(s => s.Scope == Scope.Machine || (s.Scope == Scope.Cluster && CreatedCluster));
        return Header + YamlDocuments.ToYaml(ToObject(Kind, chosen));
    }

    private void Write(MachineFiles files, bool mirror)
    {
        Distribute(files, mirror);
        files.Write();
    }

    /// <summary>Puts each value into the file where it belongs, in memory.</summary>
    private void Distribute(MachineFiles files, bool mirror)
    {
        // Values are compared after parsing, so that a default or another spelling is no change. A setting can depend
        // on an earlier one (a worker has no etcdQuota), so each change counts for the comparisons after it.
        var root = files.Settings.Clone();
        foreach (var key in s_settings.Select(s => s.Key).Where(key => !(mirror && s_mirroredKeys.Contains(key))))
        {
            root[key] = files.ConfiguredValue(key);
        }

        var implied = Blank.With(root, s_settings);
        foreach (var setting in s_settings)
        {
            var value = setting.Get(this) ?? "";
            var differs = value != (setting.Get(implied) ?? "");
            var isMirrored = mirror && s_mirroredKeys.Contains(setting.Key);
            if (differs)
            {
                root.SetOrRemove(setting.Key, value);
                implied = Blank.With(root, s_settings);
            }

            if (differs && isMirrored)
            {
                files.Settings.SetOrRemove(setting.Key, value);
            }

            // Older binaries cannot read False, 30d or a list.
            if (isMirrored && files.Settings[setting.Key] is { } written)
            {
                files.Settings.Set(setting.Key, setting.Syntax.Normalize(written));
            }

            if (setting.Scope == Scope.State)
            {
                files.State.SetOrRemove(setting.Key, value);
            }
            else
            {
                files.SetOverride(setting.Key, differs && !isMirrored ? value : null);
            }
        }

        files.State.Set(ComponentsKey, ApiArray.OfStrings(Components));
        files.SetMirrored(mirror);
        if (mirror)
        {
            files.Settings.Set(ComponentsKey, ApiArray.OfStrings(Components));
        }
    }
}
