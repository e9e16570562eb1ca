using Trireme.Cluster.Reporting;
using Trireme.Cluster.Sections;

namespace Trireme.Cluster.Apply;

/// <summary>Decides what brings the hosts to the state in the file. It is pure.</summary>
internal sealed class ApplyPlanner
{
    private readonly ApplyFacts _facts;
    private readonly List<ApplyStep> _steps = [];
    private readonly List<ApplyFinding> _problems = [];
    private readonly List<ApplyFinding> _warnings = [];

    private ApplyPlanner(ApplyFacts facts) => _facts = facts;

    public static ApplyPlan Plan(ApplyFacts facts) => RecoveryPlanner.Adapt(new ApplyPlanner(facts).Build(), facts);

    private ApplyPlan Build()
    {
        _problems.AddRange(_facts.Failures);
        var unseen = _facts.File.Hosts.Where(spec =>
            spec.Presence != HostPresence.Lost && _facts.Hosts.All(host => host.Name != spec.Name)
        );
        if (_problems.Count == 0)
        {
            _problems.AddRange(unseen.Select(spec => new ApplyFinding(spec.Name, "it was not inspected")));
        }

        // A host that was not seen may hold the cluster.
        var founder = _problems.Count == 0 && _facts.Cluster is null ? ChooseFounder() : null;
        _problems.AddRange(CrossHostChecks.Problems(_facts));
        _warnings.AddRange(CrossHostChecks.Warnings(_facts));
        foreach (var host in _facts.Hosts)
        {
            PlanHost(host, isFounder: host.Name == founder);
        }

        PlanLostHosts();
        PlanUpgrade();
        var diff = _facts.Diff();
        PlanSettings(diff);
        PlanSections(diff);
        if (_facts.KeyToTrust is { } key)
        {
            _steps.Add(new(ApplyAction.Trust, null, $"require upgrades to be signed with the key {key}"));
        }

        return new(_problems.Count > 0 ? [] : [.. _steps.OrderBy(step => step.Action)], _problems, _warnings)
        {
            Drift = _facts.Cluster?.State is null ? [] : [.. diff.Drift.Select(Classify), .. Overrides(diff)],
        };
    }

    /// <summary>A cluster is created only if nothing suggests that one exists.</summary>
    private string? ChooseFounder()
    {
        var members = _facts.Hosts.Where(host => host.Member is not null).ToList();
        if (members is [{ Stays: true, Member: { CreatedCluster: true, IsIncomplete: true } } interrupted])
        {
            return interrupted.Name;
        }

        if (members.Count > 0)
        {
            Refuse(
                members[0].Name,
                "it belongs to a cluster, but the file lists no working server of it that stays a server. "
                    + "Add one, or see 'trireme restore' if all are lost"
            );
        }
        else if (_facts is { KnownClusterId: not null, Options.Restore: null })
        {
            Refuse(
                null,
                $"{_facts.Options.Kubeconfig} already has a cluster \"{_facts.File.Name}\", but no host belongs to it. "
                    + "List one of its servers, or pass --restore-from. "
                    + "To create a new, empty cluster, use another name or --kubeconfig"
            );
        }
        else if (_facts.Options.Replace.Count > 0 || _facts.File.Hosts.Any(host => host.Presence == HostPresence.Lost))
        {
            Refuse(null, "no host belongs to a cluster, and none is created while a host is lost or being replaced");
        }
        else
        {
            // By name, so that the order in the file does not matter.
            return _facts
                .Hosts.Where(host => host is { Stays: true, Spec.Role: MachineRole.Server })
                .Select(host => host.Name)
                .Min(StringComparer.Ordinal);
        }

        return null;
    }

    private void PlanHost(HostFacts host, bool isFounder)
    {
        if (host.Member is { } other && other.Name != host.Name)
        {
            Refuse(host.Name, $"it is set up as {other.Name}: check its ssh address, or use that name");
            return;
        }

        if (!host.Stays)
        {
            PlanRemoval(host);
            return;
        }

        if (host.ToInstall is { } packages)
        {
            _steps.Add(new(ApplyAction.Install, host.Name, $"install {packages}"));
        }

        if (host.Member is { } member)
        {
            PlanMember(host, member);
        }
        else
        {
            PlanNewHost(host, isFounder);
        }

        // A finding on a running machine must not block the change that may fix it.
        var needsSetup = _steps.Exists(step =>
            step.Host == host.Name && step.Action is ApplyAction.Create or ApplyAction.Join
        );
        foreach (var item in host.Preflight)
        {
            var findings = item.Severity == "error" && needsSetup ? _problems : _warnings;
            findings.Add(new(host.Name, string.Join('\n', item.Fix.Prepend(item.Message))));
        }
    }

    private void PlanNewHost(HostFacts host, bool isFounder)
    {
        if (_facts.Listed(host.Name) is not null && _facts.Options.Replace.Contains(host.Name))
        {
            ForgetIfDown(host.Name);
        }
        else if (_facts.Listed(host.Name) is not null)
        {
            Refuse(
                host.Name,
                $"the cluster has a machine of this name, but {host.Spec.DataDirectory} on this host does not. "
                    + $"If it was wiped or replaced, pass --replace {host.Name}"
            );
        }

        var zone = host.Spec.Settings.GetValueOrDefault("zone") is { Length: > 0 } name ? $" in zone {name}" : "";
        var place = $"as {host.Spec.RoleName} at {host.Machine.Address}{zone}";
        _steps.Add(
            isFounder
                ? new(ApplyAction.Create, host.Name, $"create the cluster {place}")
                : new(ApplyAction.Join, host.Name, $"join {place}")
        );
    }

    private void PlanMember(HostFacts host, MemberFacts member)
    {
        var role = host.Spec.Role;
        if (member.Role == MachineRole.Worker && role == MachineRole.Server)
        {
            _steps.Add(new(ApplyAction.Join, host.Name, "promote to server"));
        }
        else if (role == MachineRole.Worker && member is { HasServerKeys: true, IsIncomplete: false })
        {
            _steps.Add(new(ApplyAction.Demote, host.Name, "demote to worker, and delete its etcd data"));
        }
        else if (member.Role != role)
        {
            var current = member.Role.ToString().ToLowerInvariant();
            Refuse(
                host.Name,
                $"this {current} cannot become a {host.Spec.RoleName}: remove it with 'state: absent' first"
            );
        }
        else if (member.IsIncomplete)
        {
            _steps.Add(
                member.CreatedCluster
                    ? new(ApplyAction.Create, host.Name, "finish creating the cluster")
                    : new(ApplyAction.Join, host.Name, $"finish joining as {host.Spec.RoleName}")
            );
        }
        else if (_facts.Cluster is not null && _facts.Listed(host.Name) is not { IsReady: true })
        {
            _warnings.Add(new(host.Name, "it is set up but not Ready: see 'trireme logs' there"));
        }

        if (host.ToInstall is not null && _facts.Listed(host.Name) is { IsReady: true, Binaries.Count: 0 })
        {
            _warnings.Add(
                new(host.Name, "it reports no version, so it runs the new one only after its service is restarted")
            );
        }

        foreach (var key in member.DifferingSettings)
        {
            if (ClusterSetting.Find(key)?.FixedBecause is { } reason)
            {
                Refuse(host.Name, $"{key} differs from the file and cannot be changed by this command: {reason}");
            }
        }
    }

    private void PlanRemoval(HostFacts host)
    {
        if (_facts.Listed(host.Name) is { IsReady: true } live && live.Address != host.Machine.Address)
        {
            Refuse(host.Name, $"the machine of this name runs at {live.Address}, not at {host.Machine.Address}");
        }
        else if (host.Member is { Role: MachineRole.Worker } && _facts.HasDisks(host.Name))
        {
            Refuse(host.Name, $"it has disks of replicated storage: run 'trireme storage remove {host.Name}' first");
        }
        else if (host.Member is not null)
        {
            _steps.Add(
                new(
                    ApplyAction.Remove,
                    host.Name,
                    "drain and remove it, and DELETE its local volumes and any pods without a controller"
                        + (
                            _facts.HasDisks(host.Name)
                                ? ". ERASE its storage disks, even if only two copies remain"
                                : ""
                        )
                )
            );
        }
        else if (_facts.Listed(host.Name) is not null)
        {
            Forget(host.Name);
        }
    }

    private void PlanLostHosts()
    {
        foreach (
            var host in _facts.File.Hosts.Where(host =>
                host.Presence == HostPresence.Lost && _facts.Listed(host.Name) is not null
            )
        )
        {
            ForgetIfDown(host.Name);
        }
    }

    private void ForgetIfDown(string name)
    {
        if (_facts.Listed(name) is { IsReady: true } machine)
        {
            Refuse(
                name,
                $"the machine of this name at {machine.Address} is still Ready: if it just failed, retry in 30 s"
            );
        }

        Forget(name);
    }

    private void Forget(string name) =>
        _steps.Add(
            new(
                ApplyAction.Forget,
                name,
                "remove the former machine's Node and etcd member"
                    + (_facts.HasDisks(name) ? ", and give up its storage disks" : "")
            )
        );

    private void PlanUpgrade()
    {
        if (_facts is not { NeedsUpgrade: true, Upgrade: { } upgrade })
        {
            return;
        }

        var machines = upgrade.Machines.Where(machine => machine.Turns.Count > 0).ToList();
        var newest = machines
            .SelectMany(machine => new[] { machine.ControlPlane?.Version, machine.Node?.Version })
            .Max();
        if (newest is not null && newest > upgrade.Program.Version && !_facts.Options.AllowDowngrade)
        {
            Refuse(
                null,
                $"the release is older than the cluster's {newest}: update the file, or pass --allow-downgrade"
            );
        }

        // The upgrade checks again when it starts. By then lost machines are gone, and a running upgrade is resumed.
        var mayClear =
            upgrade.Order is { State: Upgrades.UpgradeState.Rolling }
            || _steps.Exists(step => step.Action == ApplyAction.Forget);
        foreach (var check in upgrade.Checks.Where(check => check.Result != CheckResult.Passed))
        {
            var findings = check.Result == CheckResult.Refused && !mayClear ? _problems : _warnings;
            findings.Add(new(null, $"upgrade: {check.Text}"));
        }

        var names = string.Join(", ", machines.Select(machine => machine.Name));
        _steps.Add(new(ApplyAction.Upgrade, null, $"upgrade to {upgrade.Program.Describe()}, one at a time: {names}"));
    }

    private void PlanSettings(FileDiff diff)
    {
        // A fresh init takes the plain cluster settings, but no files and no defaults for machines.
        var isNew = _facts.Hosts.All(host => host.Member is null);
        var keys = _facts
            .SettingsToApply()
            .Keys.Where(key => !isNew || ClusterSetting.Find(key)?.Kind != SettingKind.Cluster);
        var resets = diff.Resets.ToDictionary(change => change.Key);
        var descriptions = _facts.SettingChanges?.Select(change =>
            Describe(change) + resets.GetValueOrDefault(change.Key)?.Reason
        )
            ?? keys.Select(key => $"set {key}");
        _steps.AddRange(descriptions.Select(description => new ApplyStep(ApplyAction.Configure, null, description)));

        // A preview does not see what setup wrote to a host's config.yaml.
        var unseen = resets.Values.Where(reset =>
            reset.Host is not null && _facts.SettingChanges?.All(change => change.Key != reset.Key) == true
        );
        _steps.AddRange(unseen.Select(reset => new ApplyStep(ApplyAction.Configure, reset.Host, reset.Describe())));

        static string Describe(ConfigOutputChange change) =>
            ClusterSetting.Find(change.Key) is { IsSecret: true } or { Kind: SettingKind.File }
                ? $"change {change.Key}"
                : $"change {change.Key} from {OrDefault(change.From)} to {OrDefault(change.To)}";

        static string OrDefault(string value) => string.IsNullOrEmpty(value) ? "the default" : value;
    }

    private void PlanSections(FileDiff diff)
    {
        if (!_facts.KnowsSections)
        {
            if (_facts.File.Sections.Count + _facts.File.FromCluster.Count > 0)
            {
                // A cluster that is rolled back keeps the rest, so the file must be able to keep it too.
                var findings = _facts.Cluster is null ? _problems : _warnings;
                findings.Add(new(null, "this release applies only hosts and settings: the rest needs a newer one"));
            }

            return;
        }

        // Without an answer from the cluster, all of its values would seem to be missing.
        if (_facts.Failures.Count == 0 && _facts is not { Cluster: null, Options.Restore: not null })
        {
            _problems.AddRange(diff.Problems);
        }

        _warnings.AddRange(_facts.Cluster?.State?.Warnings ?? []);
        var changes = diff.Changes.FindAll(change => !change.IsSetting);
        _steps.AddRange(changes.Select(change => new ApplyStep(ApplyAction.Update, change.Host, change.Describe())));

        var omitted = _facts.Cluster?.Machines.Count(machine =>
            _facts.File.Hosts.All(host => host.Name != machine.Name)
        );
        var nodes = _facts.File.PresentHosts.Count(host => host.Role != MachineRole.Witness) + (omitted ?? 0);
        if (!changes.Exists(change => change.Field == StorageSection.Enabled && change.To.Length > 0))
        {
            return;
        }

        var hasWitness = _facts.Hosts.Any(host => host.CanWitnessStorage(_facts.File));
        var layout = _facts.File.StorageLayout(hasWitness);
        if (nodes < layout.Domains || (layout.HasSides && !hasWitness && omitted is (null or 0)))
        {
            Refuse(null, "replicated storage needs three nodes, or two servers and a witness");
        }
        else if (layout.HasSides)
        {
            _steps.Add(new(ApplyAction.Update, null, $"give volumes {layout.Describe(_facts.File.DiskHosts())}"));
        }
    }

    // If the cluster's revision already has the host's value, no rollout brings it back.
    private ApplyDrift Classify(ApplyDrift drift) =>
        drift is { Kind: DriftKind.Changed, Host: { } host }
        && SectionTable.IsSetting(drift.Key)
        && _facts.SettingChanges?.All(change => change.Key != $"{drift.Key}@{host}") == true
            ? drift with
            {
                Kind = DriftKind.Overridden,
                Message = $"{drift.Message}: undo the edit on this host",
            }
            : drift;

    // A rollout touches only the keys that it changes, so these edits outlast the run.
    private IEnumerable<ApplyDrift> Overrides(FileDiff diff) =>
        from setting in _facts.File.Settings
        where _facts.SettingChanges?.Any(change => change.Key == setting.Key) != true
        where ClusterSetting.Find(setting.Key)?.FixedBecause is null
        where !diff.Changes.Exists(change => change.Key == setting.Key)
        from host in _facts.Hosts
        where host.Stays && host.Lacks(setting.Key, setting.Value)
        select new ApplyDrift(
            DriftKind.Overridden,
            host.Name,
            setting.Key,
            $"{setting.Key} has another value on this host: undo the edit in {host.Spec.DataDirectory}"
        );

    private void Refuse(string? host, string message) => _problems.Add(new(host, message));
}
