using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Holding;

/// <summary>What a restore does with a workload that exists.</summary>
internal enum WorkloadFate
{
    /// <summary>It keeps running.</summary>
    Untouched,

    /// <summary>Its pods on the restored claims stop, and return from the template that it has now.</summary>
    Interrupted,

    /// <summary>All its pods are replaced by those of the saved template and configuration.</summary>
    Restarted,

    /// <summary>It is newer than the restored data, cannot be put back, and must not run.</summary>
    Stopped,
}

/// <summary>Decides the <see cref="WorkloadFate"/> of each workload in a namespace.</summary>
/// <param name="saved">The saved objects of the namespace, compared with the live ones.</param>
/// <param name="claims">The claims that get data.</param>
/// <param name="earlier">The hold that an earlier restore has left.</param>
/// <param name="options">The user's choices.</param>
internal sealed class WorkloadJudge(
    IReadOnlyList<ImportItem> saved,
    IReadOnlyCollection<string> claims,
    HoldRecord earlier,
    RestoreOptions options
)
{
    private readonly ILookup<(string Kind, string Name), ImportItem> _saved = saved.ToLookup(item =>
        (item.Kind, item.Name)
    );

    /// <summary>Only if the whole namespace was saved does the absence of a workload mean that it is newer.</summary>
    public bool IsWholeNamespace => saved.Any(item => item.Kind == "Namespace");

    public ImportItem? SavedOf(LiveWorkload workload) => _saved[(workload.Kind, workload.Name)].FirstOrDefault();

    public WorkloadFate Judge(LiveWorkload workload)
    {
        var counterpart = SavedOf(workload);
        if (!options.StartNewer && IsNewer(workload, counterpart))
        {
            return WorkloadFate.Stopped;
        }

        if (options.Replace && counterpart is { IsSkipped: false } && NeedsRestart(workload, counterpart))
        {
            return WorkloadFate.Restarted;
        }

        return workload.Mounts(claims) ? WorkloadFate.Interrupted : WorkloadFate.Untouched;
    }

    private static bool IsChanged(ImportItem item) =>
        item.Former is { } former && Behavior.Differs(item, item.Source, former);

    // Its template may be the saved one again, while pods of a later one remain.
    private static bool HasOtherRevisions(LiveWorkload workload, ImportItem counterpart) =>
        workload.Kind switch
        {
            "Deployment" => workload.ActiveReplicaSets.Count() > 1,
            "StatefulSet" when workload.Root is { } set => StaleRevisions.FindFallback(set, counterpart) is not null,
            _ => false,
        };

    private bool IsNewer(LiveWorkload workload, ImportItem? counterpart)
    {
        var isDeleted = !workload.IsCustom && workload.Root is null or { Source.Metadata.IsTerminating: true };
        if (isDeleted || !workload.Unfinished.Any())
        {
            return false;
        }

        // A Job often is a migration, and may have the database's address in its image.
        var isJob = workload.Kind is "Job" or "CronJob";
        var isSuspect = IsRelated(workload) || (isJob && options.Move is null);
        if (counterpart is not null)
        {
            var isRecreated = workload.Kind == "Pod" && options.Replace;
            return counterpart.Action == ImportAction.Keep && !isRecreated && IsChanged(counterpart) && isSuspect;
        }

        if (earlier.StoppedOwners.Contains(workload.Uid))
        {
            return true;
        }

        // An interrupted Job would begin again, on the restored data.
        return IsWholeNamespace ? isSuspect : options.Replace && workload.Kind == "Job" && workload.Mounts(claims);
    }

    private bool IsRelated(LiveWorkload workload) =>
        workload.Mounts(claims)
        || workload.Unfinished.SelectMany(PodReferences.Configuration).Any(_saved.Contains)
        || workload.Unfinished.SelectMany(PodReferences.Words).Any(word => _saved.Contains(("Service", word)));

    private bool NeedsRestart(LiveWorkload workload, ImportItem counterpart)
    {
        var hasNewerConfiguration = workload
            .Unfinished.SelectMany(PodReferences.Configuration)
            .SelectMany(reference => _saved[reference])
            .Any(item => item.Action == ImportAction.Update && IsChanged(item));
        var isPutBack = counterpart.Action != ImportAction.Keep || workload.Kind == "Pod";
        var hasNewerPods = isPutBack && (IsChanged(counterpart) || HasOtherRevisions(workload, counterpart));
        return workload.Unfinished.Any()
            && (hasNewerConfiguration || hasNewerPods || earlier.Restarts.Contains(workload.Key));
    }
}
