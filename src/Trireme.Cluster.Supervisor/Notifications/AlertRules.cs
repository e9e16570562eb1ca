using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Turns;
using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>Decides from facts which problems a cluster has. docs/guides/notifications.md lists the rules.</summary>
internal sealed class AlertRules(TimeProvider time)
{
    public const string QuorumLost = "TriremeQuorumLost";
    public const string NoFaultTolerance = "TriremeNoFaultTolerance";
    public const string SnapshotFailed = "TriremeSnapshotFailed";
    public const string SnapshotOverdue = "TriremeSnapshotOverdue";
    public const string CertificateExpiring = "TriremeCertificateExpiring";
    public const string CaExpiring = "TriremeCAExpiring";
    public const string RebootStopped = "TriremeRebootStopped";
    public const string SettingsRolloutStopped = "TriremeSettingsRolloutStopped";
    public const string UpgradeFailed = "TriremeUpgradeFailed";
    public const string MaintenanceStalled = "TriremeMaintenanceStalled";
    public const string ControllersStalled = "TriremeControllersStalled";
    public const string VirtualIPStuck = "TriremeVirtualIPStuck";

    public const string Critical = "critical";
    public const string Warning = "warning";

    private const string WholeCluster = "Cluster";
    private const int MinStallSeconds = 10 * 60;

    private static readonly TimeSpan s_quorumDelay = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_stallDelay = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan s_setupDelay = TimeSpan.FromHours(1);
    private static readonly TimeSpan s_maintenanceLimit = TimeSpan.FromMinutes(15);
    private static readonly TimeSpan s_snapshotDelay = TimeSpan.FromMinutes(30);

    // Lets a machine that was off for months renew its certificates first.
    private static readonly TimeSpan s_certificateDelay = TimeSpan.FromMinutes(3);

    private readonly OutageRules _outages = new(time);
    private readonly PhaseTimer _progress = new(time);
    private bool _hadQuorum;
    private bool _hadMargin;
    private (string? Machine, long Since) _maintenance;

    public static IReadOnlyList<string> Names { get; } =
    [
        QuorumLost,
        NoFaultTolerance,
        SnapshotFailed,
        SnapshotOverdue,
        CertificateExpiring,
        CaExpiring,
        RebootStopped,
        SettingsRolloutStopped,
        UpgradeFailed,
        MaintenanceStalled,
        ControllersStalled,
        VirtualIPStuck,
        .. OutageRules.Names,
    ];

    public List<Observation> Observe(MachineConfig config, LocalFacts local, ClusterFacts cluster)
    {
        var now = time.GetUtcNow();
        List<Observation> found =
        [
            .. OfServers(config, local, cluster),
            OfCertificates(CertificateExpiring, cluster, facts => facts.LeafWarning(now)),
            OfCertificates(CaExpiring, cluster, facts => facts.AuthorityWarning(now)),
            .. OfSnapshots(config, local.SnapshotFailure, cluster, now),
            new(RebootStopped, Warning, Explain("The rolling reboot has stopped", cluster.RebootProblem)),
            new(SettingsRolloutStopped, Warning, Explain("The settings rollout has stopped", cluster.SettingsProblem)),
            new(UpgradeFailed, Warning, Explain("The upgrade has stopped", cluster.UpgradeProblem))
            {
                Subject = WholeCluster,
            },
            new(MaintenanceStalled, Warning, FindStall(cluster.Running)) { Subject = WholeCluster },
            new(VirtualIPStuck, Critical, Explain("The virtual IP cannot move", cluster.FloatingProblem), s_quorumDelay)
            {
                Subject = WholeCluster,
            },
            .. _outages.Observe(config, cluster, PlannedOutage(cluster)),
        ];

        // Controllers need the quorum, whose loss has its own alert.
        if (Quorum.Of(local.Members ?? []).IsHeld)
        {
            var problem = Explain($"{config.Name} cannot tell whether applications work", cluster.ObserverProblem);
            found.Add(new(ControllersStalled, Critical, problem, s_stallDelay) { Subject = WholeCluster });
        }

        // Old facts can show a problem, but not that it is gone.
        return found.FindAll(o =>
            cluster.IsCurrent || o.Problem is not null || o.Name is QuorumLost or NoFaultTolerance
        );
    }

    private static string? Explain(string what, string? reason) =>
        reason is null ? null : $"{what}: {SecretPatterns.Redact(reason).ReplaceLineEndings(" ")}";

    private static Observation OfCertificates(string name, ClusterFacts cluster, Func<CertificateFacts, string?> check)
    {
        var problems = cluster
            .Certificates.GroupBy(machine => check(machine.Value), machine => machine.Key)
            .Where(group => group.Key is not null)
            .Select(group => $"On {string.Join(", ", group)} {group.Key}.")
            .ToList();
        return new(name, Warning, problems.Count > 0 ? string.Join(' ', problems) : null, s_certificateDelay);
    }

    private static IEnumerable<Observation> OfSnapshots(
        MachineConfig config,
        SnapshotFailure? failure,
        ClusterFacts cluster,
        DateTimeOffset now
    )
    {
        var last = cluster.Snapshot;
        var isScheduled = config.HoldsStore && config.SnapshotRetention.Interval > TimeSpan.Zero;
        if (!isScheduled)
        {
            return [new(SnapshotFailed, Warning, null), new(SnapshotOverdue, Warning, null)];
        }

        if (last is null && !cluster.IsCurrent)
        {
            return [];
        }

        var failed =
            failure is not null && (last is null || last.Taken < failure.Time)
                ? Explain($"The scheduled etcd snapshot failed on {failure.Machine}", failure.Reason)
                : Explain($"The last etcd snapshot is only on {last?.Machine}", last?.Warning);
        var age = last is null ? "There is no etcd snapshot" : $"The last etcd snapshot is from {last.Taken:u}";
        var overdue = config.SnapshotRetention.IsDue(last?.Taken, now) ? $"{age}. Run 'trireme snapshot save'." : null;
        return [new(SnapshotFailed, Warning, failed), new(SnapshotOverdue, Warning, overdue, s_snapshotDelay)];
    }

    private IEnumerable<Observation> OfServers(MachineConfig config, LocalFacts local, ClusterFacts cluster)
    {
        var members = local.Members ?? [];
        var quorum = Quorum.Of(members);
        var planned = PlannedOutage(cluster);
        _hadQuorum |= quorum.IsHeld;
        _hadMargin |= quorum.Margin > 0;

        // Without a leader no member is healthy, so only silence identifies those that are down.
        var down = members
            .Where(member => !member.IsLearner && (quorum.IsHeld ? !member.IsHealthy : member.Status is null))
            .Select(member => member.Describe())
            .ToList();
        var isPlanned = planned is not null && down.All(name => name == planned);
        var detail = (down.Count > 0 ? $" Down: {string.Join(", ", down)}." : "") + " Run 'trireme status'.";
        if (!quorum.IsHeld)
        {
            if (!isPlanned || quorum.Voters > 2)
            {
                // After a start, etcd and the other servers may still be coming up.
                var delay = _hadQuorum && s_quorumDelay < config.NotifyDelay ? s_quorumDelay : config.NotifyDelay;
                var problem = $"{config.Name} cannot reach an etcd quorum, so writes to the API fail.{detail}";
                yield return _outages.Cover(new(QuorumLost, Critical, problem, delay), down, cluster);
            }

            yield break;
        }

        yield return new(QuorumLost, Critical, null);
        var lacksApiServers = cluster.Servers > 1 && local.ReadyApiServers < 2;
        var isSingleByDesign = quorum.Voters == 1 && !_hadMargin;
        if (quorum.Margin > 0 && !lacksApiServers)
        {
            yield return new(NoFaultTolerance, Critical, null);
        }
        else if (!isPlanned && !isSingleByDesign)
        {
            var isBeingSetUp = quorum.Voters == 2 && !_hadMargin;
            var problem =
                $"The cluster can lose no more servers. Healthy etcd members: {quorum.Healthy} of {quorum.Voters}. "
                + $"Ready API servers: {local.ReadyApiServers}.{detail}";
            var delay = isBeingSetUp ? s_setupDelay : config.NotifyDelay;
            yield return _outages.Cover(new(NoFaultTolerance, Critical, problem, delay), down, cluster);
        }
    }

    private string? PlannedOutage(ClusterFacts cluster)
    {
        if (_maintenance.Machine != cluster.InMaintenance)
        {
            _maintenance = (cluster.InMaintenance, time.GetTimestamp());
        }

        return time.GetElapsedTime(_maintenance.Since) < s_maintenanceLimit ? _maintenance.Machine : null;
    }

    // Timeouts do not end a rollout that is paused, has lost its conductor, or rotates CAs and so needs every machine.
    private string? FindStall(Rollout? rollout)
    {
        var phases = rollout?.Turns.Select(turn => $"{turn.Machine}={turn.Phase}") ?? [];
        _progress.Observe($"{rollout?.TurnId} {rollout?.State} {string.Join(' ', phases)}");
        if (rollout is null || _progress.Elapsed.TotalSeconds < Math.Max(2 * rollout.TimeoutSeconds, MinStallSeconds))
        {
            return null;
        }

        var turn = rollout.Current is { } current ? $"{current.Machine} is {rollout.Describe(current)}" : null;
        var reason = string.Join(
            "; ",
            new[] { turn, rollout.Message }.OfType<string>().DefaultIfEmpty("no server acts")
        );
        return Explain($"The {rollout.Title} makes no progress", $"{reason}. Run 'trireme rollout status'.");
    }
}
