using Trireme.Cluster.Daemons;
using Trireme.Cluster.Recovery;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Sections;

namespace Trireme.Cluster.Apply;

/// <summary>What the command line allows beyond the file.</summary>
/// <param name="Kubeconfig">The absolute path of the kubeconfig to write.</param>
public sealed record ApplyOptions(string Kubeconfig)
{
    /// <summary>Blank hosts that may take the place of the machines with their names.</summary>
    public IReadOnlyList<string> Replace { get; init; } = [];

    public bool AllowDowngrade { get; init; }

    /// <summary>With it, bare hosts get a lost cluster instead of a new one.</summary>
    public RecoverySource? Restore { get; init; }

    /// <summary>Whether keys that were removed from the file keep their values.</summary>
    public bool KeepRemoved { get; init; }

    /// <summary>Whether ssh may ask questions on the terminal.</summary>
    public bool MayPrompt { get; init; }

    /// <summary>Whether to show each phase of init and join.</summary>
    public bool Verbose { get; init; }
}

/// <summary>What was found on a host.</summary>
/// <param name="Spec">Its entry in the file.</param>
/// <param name="Machine">Its agent's answer.</param>
internal sealed record HostFacts(HostSpec Spec, MachineFacts Machine)
{
    /// <summary>What has to be installed, for people; null for nothing.</summary>
    public string? ToInstall { get; init; }

    /// <summary>How far its clock is ahead of the workstation's.</summary>
    public TimeSpan ClockOffset { get; init; }

    /// <summary>By how much <see cref="ClockOffset"/> may be wrong.</summary>
    public TimeSpan ClockError { get; init; }

    public IReadOnlyList<PreflightItem> Preflight { get; init; } = [];

    public string Name => Spec.Name;

    public MemberFacts? Member => Machine.Member;

    public bool Stays => Spec.Presence == HostPresence.Present;

    /// <summary>Whether it is a server before and after the run, and so can act for the cluster.</summary>
    public bool CanAdminister =>
        Stays && Spec.Role == MachineRole.Server && Member is { Role: MachineRole.Server, IsIncomplete: false };

    /// <summary>What it must install for its part in replicated storage.</summary>
    public IReadOnlyList<string> StoragePackages(ClusterFile file)
    {
        if (Spec.Role == MachineRole.Witness)
        {
            // A witness that is already a member may belong to a cluster with three copies, which needs nothing there.
            var mayKeepThree =
                Member is not null && file.DiskHosts().Count >= 3 && !file.StorageLayout(hasWitness: false).HasSides;
            var hasMonitor = file.HasStorage && file.StorageLayout(hasWitness: true).HasSides && !mayKeepThree;
            return hasMonitor ? Machine.MissingWitnessPackages ?? [] : [];
        }

        var hasDisks = file.DiskCountOf(Spec) > 0;
        var isNewWorker = Member is null && Spec.Role == MachineRole.Worker;
        var ceph = (Machine.MissingCephPackages ?? [])
            .Where(name =>
                hasDisks || Spec.Role == MachineRole.Server || (isNewWorker && name == CephPrograms.ClientPackage)
            )
            .ToList();
        return file.HasStorage && ceph.Count > 0 ? [.. ceph, .. Machine.MissingMountPackages ?? []] : [];
    }

    /// <summary>Whether it is a witness that has, or will get, the packages for a Ceph monitor.</summary>
    public bool CanWitnessStorage(ClusterFile file) =>
        Stays
        && Spec.Role == MachineRole.Witness
        && Machine.MissingWitnessPackages?.Except(StoragePackages(file)).Any() == false;

    /// <summary>Whether it uses another value of a cluster setting or file; false if its release cannot tell.</summary>
    public bool Lacks(string key, string value)
    {
        if (
            Member is not { Files: { } files } member
            || ClusterSetting.Find(key) is not { Kind: SettingKind.Cluster or SettingKind.File } setting
            || !setting.IsSentTo(member.Role)
        )
        {
            return false;
        }

        // Only the host knows which settings its role ignores.
        return setting.Kind == SettingKind.Cluster
            ? member.DifferingSettings.Contains(key)
            : files.GetValueOrDefault(key, FileKey.Digest("")) != FileKey.Digest(value);
    }
}

/// <summary>Everything that the planner decides from.</summary>
/// <param name="File">What is wanted.</param>
/// <param name="Options">What is allowed.</param>
/// <param name="Hosts">Every host that could be inspected, ordered by name.</param>
internal sealed record ApplyFacts(ClusterFile File, ApplyOptions Options, IReadOnlyList<HostFacts> Hosts)
{
    /// <summary>The cluster that the kubeconfig has under the file's name.</summary>
    public string? KnownClusterId { get; init; }

    /// <summary>Null if no server answered.</summary>
    public ClusterFacts? Cluster { get; init; }

    /// <summary>Null unless the first server is yet to be restored.</summary>
    public BackupFacts? Backup { get; init; }

    /// <summary>Null if every host is known to run the release.</summary>
    public UpgradePlan? Upgrade { get; init; }

    /// <summary>Null if there is no cluster yet, or it must be upgraded before it can tell.</summary>
    public IReadOnlyList<ConfigOutputChange>? SettingChanges { get; init; }

    /// <summary>The fingerprint of the file's key, if the cluster does not trust it yet.</summary>
    public string? KeyToTrust { get; init; }

    /// <summary>The fingerprint of the key that signed the release.</summary>
    public string? Signer { get; init; }

    /// <summary>What went wrong while these facts were gathered.</summary>
    public IReadOnlyList<ApplyFinding> Failures { get; init; } = [];

    /// <summary>What probes between the hosts have shown.</summary>
    public IReadOnlyList<ApplyFinding> LinkProblems { get; init; } = [];

    public bool NeedsUpgrade => Upgrade?.Machines.Any(machine => machine.Turns.Count > 0) == true;

    public ClusterMachine? Listed(string name) => Cluster?.Machines.FirstOrDefault(machine => machine.Name == name);

    /// <summary>Whether the release can apply sections and record which keys the file owns.</summary>
    public bool KnowsSections => Hosts.All(host => host.Machine.KnowsSections);

    public bool HasDisks(string host) =>
        Cluster?.State?.Values.Keys.Any(key => FileKey.HostOf(key) == host && !SectionTable.IsSetting(key)) == true;

    /// <summary>Compares the file with the cluster as it will be when its new hosts have joined.</summary>
    public FileDiff Diff()
    {
        var state = Cluster?.State ?? LiveState.Empty;
        var blank = Hosts.Where(host => host.Member is null).ToList();
        var values = state.Values.Where(value => IsOfMember(value.Key)).ToDictionary();
        foreach (var host in Hosts)
        {
            foreach (var (key, value) in host.Member is null ? host.Spec.Settings : host.Member.OwnSettings ?? [])
            {
                values[$"{key}@{host.Name}"] = value;
            }
        }

        // A replaced host has lost its disks, which is no drift.
        var record = state.Record is { } last
            ? last with
            {
                Keys = last.Keys.Where(key => IsOfMember(key.Key)).ToDictionary(),
            }
            : null;
        return new(File, state with { Values = values, Record = record }, Options.KeepRemoved, Signer);

        bool IsOfMember(string key) => !blank.Exists(host => host.Name == FileKey.HostOf(key));
    }

    /// <summary>The input of <c>config apply</c>. A new host gets its own settings when it is set up.</summary>
    public Dictionary<string, string> SettingsToApply()
    {
        // A secret that was placed by hand reaches new machines only once it is rolled out.
        var state = Cluster?.State ?? LiveState.Empty;
        var placed = state.Values.Where(value => File.FromCluster.Except(state.RolledOut).Contains(value.Key));
        var values = File
            .Settings.Concat(placed)
            .Where(setting => !IsSetByHandEverywhere(setting.Key, setting.Value))
            .ToDictionary();
        foreach (var change in Diff().Resets)
        {
            values[change.Key] = "";
        }

        foreach (
            var host in Hosts.Where(host => host is { Stays: true, Member: not null } && Listed(host.Name) is not null)
        )
        {
            foreach (var (key, value) in host.Spec.Settings)
            {
                // The host may have the right value only because it is the cluster's default.
                var defaultChanges = SettingChanges?.Any(change => change.Key == key)
                    ?? (NeedsUpgrade && values.ContainsKey(key));
                if (defaultChanges || host.Member!.DifferingSettings.Contains(key))
                {
                    values[$"{key}@{host.Name}"] = value;
                }
            }
        }

        return values;
    }

    // Rolling it out would change nothing, and an exported file would never match its cluster.
    private bool IsSetByHandEverywhere(string key, string value) =>
        Cluster is { State: { } state } cluster
        && !state.RolledOut.Contains(key)
        && ClusterSetting.Find(key)?.Kind is (SettingKind.Cluster or SettingKind.File)
        && cluster.Machines.All(machine => Hosts.Any(host => host.Name == machine.Name))
        && Hosts.All(host => !host.Stays || (host.Member?.Role == host.Spec.Role && !host.Lacks(key, value)));
}
