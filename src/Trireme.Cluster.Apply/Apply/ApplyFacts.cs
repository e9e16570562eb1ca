using Trireme.Cluster.Reporting;

namespace Trireme.Cluster.Apply;

/// <summary>What the command line allows beyond the file.</summary>
/// <param name="Kubeconfig">The absolute path of the kubeconfig to write.</param>
public sealed record ApplyOptions(string Kubeconfig)
{
    /// <summary>Blank hosts that may take the place of the machines with their names.</summary>
    public IReadOnlyList<string> Replace { get; init; } = [];

    public bool AllowDowngrade { get; init; }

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

    /// <summary>Null if every host is known to run the release.</summary>
    public UpgradePlan? Upgrade { get; init; }

    /// <summary>Null if there is no cluster yet, or it must be upgraded before it can tell.</summary>
    public IReadOnlyList<ConfigOutputChange>? SettingChanges { get; init; }

    /// <summary>The fingerprint of the file's key, if the cluster does not trust it yet.</summary>
    public string? KeyToTrust { get; init; }

    /// <summary>What went wrong while these facts were gathered.</summary>
    public IReadOnlyList<ApplyFinding> Failures { get; init; } = [];

    public bool NeedsUpgrade => Upgrade?.Machines.Any(machine => machine.Turns.Count > 0) == true;

    public ClusterMachine? Listed(string name) => Cluster?.Machines.FirstOrDefault(machine => machine.Name == name);

    /// <summary>The input of <c>config apply</c>. A new host gets its own settings when it is set up.</summary>
    public Dictionary<string, string> SettingsToApply()
    {
        var values = new Dictionary<string, string>(File.Settings);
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
}
