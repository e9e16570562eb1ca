using System.Globalization;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Recovery;

namespace Trireme.Cluster.Apply;

/// <summary>Turns the plan for a new cluster into the restore of a lost one. It is pure.</summary>
internal static class RecoveryPlanner
{
    public static ApplyPlan Adapt(ApplyPlan plan, ApplyFacts facts)
    {
        var (steps, problems, warnings) = (plan.Steps.ToList(), plan.Problems.ToList(), plan.Warnings.ToList());
        var founder = steps.Find(step => step.Action == ApplyAction.Create);
        var member = facts.Hosts.FirstOrDefault(host => host.Name == founder?.Host)?.Member;
        var begun = facts.Cluster?.RestoredFrom ?? member?.Restoring;
        var refusal = (facts.Options.Restore, facts.Cluster) switch
        {
            (null, _) when member?.Restoring is not null =>
                "its restore is unfinished: pass --restore-from again, or run 'trireme reset' there",
            (not null, { Recovery: null }) =>
                "the hosts already have a cluster: --restore-from needs bare machines. For a namespace, see 'trireme backup restore'",
            (not null, _) when member is { Restoring: null } =>
                "it has begun to create a new cluster: run 'trireme reset' there",
            ({ Backup: not SavedCluster.Latest and var wanted }, _)
                when begun?.StartsWith(wanted, StringComparison.Ordinal) == false =>
                $"the hosts were restored from {begun}: run 'trireme reset' on each before you restore another backup",
            _ => null,
        };
        problems.AddRange(refusal is null ? [] : [new(founder?.Host, refusal)]);
        var isUnfinished = facts.Cluster?.Recovery is RecoveryStage.Cleaning or RecoveryStage.Filling;
        if (facts.Options.Restore is not { } source)
        {
            warnings.AddRange(isUnfinished ? [new(null, "its restore is unfinished: pass --restore-from again")] : []);
        }
        else if (founder is not null && facts.Backup is { } backup)
        {
            steps[steps.IndexOf(founder)] = new(
                ApplyAction.Restore,
                founder.Host,
                $"restore the cluster from {backup.Snapshot}, as of {Format(backup.Taken)}"
            );
            steps.Add(new(ApplyAction.Refill, null, Describe(backup.Volumes)));
            problems.AddRange(Problems(facts, backup, source).Select(message => new ApplyFinding(null, message)));
            warnings.AddRange(Warnings(backup, source).Select(message => new ApplyFinding(null, message)));
        }
        else if (isUnfinished)
        {
            steps.Add(new(ApplyAction.Refill, null, "fill the remaining volumes, and wait for the applications"));
        }

        return plan with
        {
            Steps = problems.Count > 0 ? [] : steps,
            Problems = problems,
            Warnings = warnings,
        };
    }

    private static string Format(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    private static string Describe(IReadOnlyList<VolumeFacts> volumes) =>
        volumes.Min(volume => volume.Taken) is { } oldest
            ? $"fill {volumes.Count(volume => volume.Taken is not null)} volumes, the oldest as of {Format(oldest)}, and wait for the applications"
            : "wait for the applications";

    private static IEnumerable<string> Problems(ApplyFacts facts, BackupFacts backup, RecoverySource source)
    {
        if (facts.KnownClusterId is { } known && known != backup.ClusterId)
        {
            yield return $"{facts.Options.Kubeconfig} has another cluster named \"{facts.File.Name}\": use another name or --kubeconfig";
        }

        var layout = facts.File.StorageLayout(facts.Hosts.Any(host => host.CanWitnessStorage(facts.File)));
        if (
            backup.Volumes.FirstOrDefault(volume => volume.IsReplicated) is { } replicated
            && !layout.CanPlaceOn(facts.File.DiskHosts().FindAll(host => host.Disks > 0))
        )
        {
            yield return $"claim {replicated.Claim} needs replicated storage: enable it, and give it {layout.Requirement}";
        }

        foreach (
            var volume in backup.Volumes.Where(volume =>
                volume is { Taken: null, IsWanted: true } && !source.AllowEmptyVolumes
            )
        )
        {
            yield return $"claim {volume.Claim}: {volume.Warning ?? "it has no backup"}. Name another --backup, or pass --allow-empty-volumes";
        }

        var server = facts.File.PresentHosts.First(host => host.Role == MachineRole.Server);
        var document = facts.File.MachineDocument(server);
        var restored = FirstServer.ConfigOf(MachineConfig.ParseWishes(document, "settings"), backup.Settings);
        foreach (
            var key in HostAgent
                .DifferingSettings(restored, document)
                .Where(key => ClusterSetting.Find(key)?.FixedBecause is not null)
        )
        {
            yield return $"{key} is {restored.ValueOf(key)} in the backup, and cannot be changed: set that in the file";
        }
    }

    private static IEnumerable<string> Warnings(BackupFacts backup, RecoverySource source) =>
        from volume in backup.Volumes
        let isEmpty = volume.Taken is null && (source.AllowEmptyVolumes || !volume.IsWanted)
        where isEmpty || volume is { Taken: not null, Warning: not null }
        select $"claim {volume.Claim}: {(isEmpty ? $"{volume.Warning ?? "it has no backup"}, and gets an empty volume" : volume.Warning)}";
}
