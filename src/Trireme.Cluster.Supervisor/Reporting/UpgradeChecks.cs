using Trireme.Api.Volumes;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Turns;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Reporting;

/// <summary>What is known when an upgrade is to begin.</summary>
internal sealed record UpgradeCircumstances
{
    public required ProgramId Program { get; init; }

    /// <summary>See <see cref="UpgradeTarget.Builds"/>.</summary>
    public IReadOnlyDictionary<string, ProgramId>? Builds { get; init; }

    public required IReadOnlyList<UpgradeMachine> Machines { get; init; }

    public required IReadOnlyList<EtcdMember> Members { get; init; }

    public UpgradeOrder? Order { get; init; }

    public SnapshotRecord? Snapshot { get; init; }

    /// <summary>The disk where this machine keeps programs, and the bytes of those that it will install.</summary>
    public required (DataDisk Disk, long Program) Room { get; init; }

    /// <summary>The rollouts that are in progress.</summary>
    public IReadOnlyList<Rollout> Rollouts { get; init; } = [];

    /// <summary>Whether an operator has paused automation.</summary>
    public bool IsPaused { get; init; }

    /// <summary>See <see cref="UpgradeRouteChecks"/>.</summary>
    public IReadOnlyList<UpgradeCheck> Routes { get; init; } = [];

    public StorageReport? Storage { get; init; }

    public required DateTimeOffset Now { get; init; }
}

/// <summary>Looks for what an upgrade would stumble over. Each refusal says what helps.</summary>
internal static class UpgradeChecks
{
    /// <summary>A snapshot of this age still counts as one from before the upgrade.</summary>
    public static readonly TimeSpan SnapshotAge = TimeSpan.FromHours(1);

    public static IReadOnlyList<UpgradeCheck> Of(UpgradeCircumstances seen) =>
    [
        Order(seen), Versions(seen), Servers(seen), Workers(seen), Store(seen), Snapshot(seen), Room(seen),
        .. Downgrade(seen), .. Witnesses(seen), .. Blockers(seen), .. Volumes(seen), .. Architectures(seen), .. seen.Routes,
    ];

    /// <summary>Whether there is a young snapshot, proved by a restore.</summary>
    public static bool IsSaved(SnapshotRecord? last, DateTimeOffset now) => last is { Proved: { } proved } && now - last.Taken < SnapshotAge && proved >= last.Taken;

    private static UpgradeCheck Order(UpgradeCircumstances seen) => seen.Order switch
    {
        { State: UpgradeState.Rolling } order when !order.Target().Includes(seen.Program.Hash) => new(
            "order", CheckResult.Refused, $"an upgrade to {order.Program.Describe()} is in progress: wait for it to finish, or run 'trireme upgrade rollback'"),
        { State: UpgradeState.Rolling } => new("order", CheckResult.Noted, "this upgrade is already in progress"),
        { State: UpgradeState.Failed } order => new("order", CheckResult.Noted, $"the last upgrade, to {order.Program.Describe()}, failed: {order.Reason}"),
        _ => new("order", CheckResult.Passed, "no other upgrade is in progress"),
    };

    private static IEnumerable<UpgradeCheck> Blockers(UpgradeCircumstances seen)
    {
        // A rollback must stay possible: the new version may be the cause of either.
        var result = IsRollback(seen) ? CheckResult.Noted : CheckResult.Refused;
        foreach (var rollout in seen.Rollouts.Where(rollout => rollout.Kind != Rollout.Upgrade))
        {
            // The previous version may know nothing of reboots, and would leave a node cordoned.
            var name = rollout.Kind == Rollout.CaRotation ? "ca-rotation" : "rollout";
            yield return new(name, rollout.IsReboot ? CheckResult.Refused : result, $"{rollout.InProgressMessage}: see 'trireme rollout status'");
        }

        if (seen.IsPaused)
        {
            yield return new("automation", result, "automation is paused, so no machine would upgrade: run 'trireme automation resume'");
        }
    }

    // An upgrade restarts no Ceph daemon, and may be the fix, so Ceph's health never blocks it.
    private static IEnumerable<UpgradeCheck> Volumes(UpgradeCircumstances seen)
    {
        if (seen.Storage is { } storage)
        {
            var result = storage.State == StorageState.Healthy ? CheckResult.Passed : CheckResult.Noted;
            yield return new("storage", result, $"Ceph and mounted volumes keep running; replicated storage is {storage.Summary}");
        }
    }

    private static IEnumerable<UpgradeCheck> Architectures(UpgradeCircumstances seen) =>
        UpgradeArchitectureCheck.Of(new(seen.Program) { Builds = seen.Builds }, seen.Machines) is { } check ? [check] : [];

    private static UpgradeCheck Versions(UpgradeCircumstances seen)
    {
        var target = seen.Program.Version;
        foreach (var machine in seen.Machines)
        {
            foreach (var program in new[] { machine.Report?.ControlPlane, machine.Report?.Node }.OfType<ProgramId>().Where(p => !p.Version.Tolerates(target)))
            {
                return new("versions", CheckResult.Refused, $"{machine.Name} runs {program.Version}, more than one minor version from {target}: upgrade one minor version at a time");
            }
        }

        // On the way down it would be newer than the servers when it comes back.
        return seen.Machines.FirstOrDefault(m => m is { IsServer: false, IsWitness: false, Trouble: not null, Report: { } report } && report.Node.Version > target) is { } off
            ? new("versions", CheckResult.Refused, $"{off.Name} is down and its kubelet is newer than {target}: start the machine, or run 'kubectl delete node {off.Name}' if it is permanently lost")
            { Unready = $"{off.Name}: {off.Trouble}" }
            : new("versions", CheckResult.Passed, "all machines are at most one minor version apart");
    }

    // Only a note, because a rollback is a downgrade too.
    private static IEnumerable<UpgradeCheck> Downgrade(UpgradeCircumstances seen)
    {
        var newest = seen.Machines.SelectMany(m => new[] { m.Report?.ControlPlane?.Version, m.Report?.Node.Version }).Max();
        if (newest is not null && newest > seen.Program.Version)
        {
            yield return new("downgrade", CheckResult.Noted, $"{seen.Program.Version} is older than the cluster's {newest}");
        }
    }

    private static UpgradeCheck Servers(UpgradeCircumstances seen)
    {
        var servers = seen.Machines.Where(m => m.IsServer).ToList();
        if (servers.FirstOrDefault(m => m.Trouble is not null) is { } unwell)
        {
            return new("servers", CheckResult.Refused, $"{unwell.Name}: {unwell.Trouble}. Fix that first; see 'trireme status' for details") { Unready = $"{unwell.Name}: {unwell.Trouble}" };
        }

        return servers.FirstOrDefault(m => m.Report is null) is { } silent
            ? new("servers", CheckResult.Refused,
                $"{silent.Name} reports no version: its supervisor is stopped or too old for rolling upgrades. Install the new binary there manually and restart its service")
            { Unready = $"{silent.Name} has not reported its version" }
            : new("servers", servers.Count > 1 ? CheckResult.Passed : CheckResult.Noted,
                servers.Count > 1 ? "every API server is ready" : "there is only one server: the API will be unavailable for a few seconds during its upgrade");
    }

    private static UpgradeCheck Workers(UpgradeCircumstances seen)
    {
        var left = seen.Machines.Where(m => m is { IsServer: false, IsWitness: false } && (m.Trouble is not null || m.Report is null)).Select(m => m.Name).ToList();
        return left.Count == 0
            ? new("workers", CheckResult.Passed, "all nodes are ready")
            : new("workers", CheckResult.Noted, $"{string.Join(", ", left)}: skipped (down or reporting no version). When they are back, run 'trireme upgrade apply' again");
    }

    private static UpgradeCheck Store(UpgradeCircumstances seen)
    {
        if (seen.Members.FirstOrDefault(m => !m.IsHealthy || m.IsLearner) is { } member)
        {
            var unready = $"etcd member {member.Describe()} {(member.IsLearner ? "is still a learner" : "is unreachable")}";
            return new("store", CheckResult.Refused, $"{unready}: start it, or remove it with 'trireme replace {member.Describe()}'") { Unready = unready };
        }

        if (seen.Members.Any(m => m.Status?.IsFull == true))
        {
            return new("store", CheckResult.Refused, "etcd is over its quota (NOSPACE) and rejects writes: run 'trireme etcd defrag'");
        }

        if (seen.Members.Count == 0)
        {
            return new("store", CheckResult.Noted, "external etcd is not upgraded: take a snapshot of it first");
        }

        var quorum = Quorum.Of(seen.Members);
        return quorum.Margin > 0
            ? new("store", CheckResult.Passed, $"all {quorum.Voters} members are healthy, and one can restart without quorum loss")
            : new("store", CheckResult.Noted, $"etcd has no fault tolerance: if the upgrade updates etcd, writes pause while {(quorum.Voters == 1 ? "it" : "each member")} restarts");
    }

    private static UpgradeCheck Snapshot(UpgradeCircumstances seen) => IsSaved(seen.Snapshot, seen.Now)
        ? new("snapshot", CheckResult.Passed, $"{seen.Snapshot!.Name} is recent and passed a test restore")
        : new("snapshot", CheckResult.Noted, seen.Members.Count == 0 ? "Trireme takes no snapshots of external etcd" : "a snapshot will be taken first and verified by a test restore");

    private static bool IsRollback(UpgradeCircumstances seen) => seen.Order?.FormerTarget()?.Includes(seen.Program.Hash) == true;

    private static UpgradeCheck Room(UpgradeCircumstances seen)
    {
        // The files are stored for other machines, and installed. A rollback must work although the new version has filled the disk.
        var (disk, bytes) = seen.Room;
        var needed = IsRollback(seen) || bytes == 0 ? bytes : disk.NeededForFiles(2 * bytes);
        return disk.FreeBytes >= needed
            ? new("room", CheckResult.Passed, "this machine has enough disk space; the others check before they upgrade")
            : new("room", CheckResult.Refused, UpgradeSpace.DescribeShortage(disk, needed));
    }

    private static IEnumerable<UpgradeCheck> Witnesses(UpgradeCircumstances seen) => seen.Machines.Where(m => m is { IsWitness: true, Report: null }).Select(m => new UpgradeCheck(
        "witness", CheckResult.Noted, $"{m.Name} has a different CPU architecture or is too old for rolling upgrades: add its tarball to --release, or upgrade it manually"));
}
