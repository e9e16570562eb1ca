using Trireme.Api.Models.Core.V1;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Holding;

/// <summary>What is in a namespace before its claims get saved data, and what a restore will do with it.</summary>
internal sealed class NamespaceSurvey
{
    public required string Name { get; init; }

    public required RestoreOptions Options { get; init; }

    public required RestoreHold Hold { get; init; }

    /// <summary>The saved objects, with the Namespace if that is among them.</summary>
    public required IReadOnlyList<ImportItem> Saved { get; init; }

    public required IReadOnlyList<ClaimStep> Claims { get; init; }

    public required WorkloadJudge Judge { get; init; }

    public required ILookup<WorkloadFate, LiveWorkload> Workloads { get; init; }

    public required IReadOnlyList<GitOpsTool> Tools { get; init; }

    /// <summary>The claims that were created later, and keep their data.</summary>
    public required IReadOnlyList<string> NewerClaims { get; init; }

    public IReadOnlyList<string> ClaimNames => [.. Claims.Select(claim => claim.Item.Name)];

    /// <summary>Whether the restore departs from what was applied last, so that a GitOps tool would undo it.</summary>
    public bool GoesBack =>
        Overwritten.Any() || Workloads[WorkloadFate.Restarted].Any() || Workloads[WorkloadFate.Stopped].Any();

    private IEnumerable<ImportItem> Overwritten =>
        Saved.Where(item => Options.Replace && item is { Action: ImportAction.Update, Former: not null });

    public static async Task<NamespaceSurvey> ReadAsync(
        ObjectClient client,
        RestoreHold hold,
        IReadOnlyList<ImportItem> items,
        IReadOnlyList<ClaimStep> claims,
        RestoreOptions options,
        CancellationToken cancellationToken
    )
    {
        var name = claims[0].Item.Namespace;
        var saved = items.Where(item => (item.Kind == "Namespace" ? item.Name : item.Namespace) == name).ToList();
        var judge = new WorkloadJudge(saved, [.. claims.Select(claim => claim.Item.Name)], hold.Record, options);
        var liveClaims = await client.ListAsync(PersistentVolumeClaim.Resource, name, cancellationToken);
        var newerClaims = liveClaims
            .Where(claim => judge.IsWholeNamespace && LiveWorkload.ControllerOf(claim.Source).Text("kind") != "Pod")
            .Select(claim => claim.Name)
            .Except(saved.Where(item => item.IsClaim).Select(item => item.Name));
        return new()
        {
            Name = name,
            Options = options,
            Hold = hold,
            Saved = saved,
            Claims = claims,
            Judge = judge,
            Workloads = (await LiveWorkload.ListAsync(client, name, cancellationToken)).ToLookup(judge.Judge),
            Tools = await GitOpsTool.FindAsync(client, name, cancellationToken),
            NewerClaims = [.. newerClaims],
        };
    }

    /// <summary>The pods of a workload that must be gone before the claims return. Nothing would recreate a bare pod.</summary>
    public IEnumerable<ImportItem> PodsOn(LiveWorkload workload, IReadOnlyCollection<string> claims) =>
        workload.Pods.Where(pod => PodReferences.Mounts(pod, claims) && (Options.Replace || workload.Kind != "Pod"));

    /// <summary>What forbids the restore. Each names its remedy.</summary>
    public async Task<List<string>> FindProblemsAsync(ObjectClient client, CancellationToken cancellationToken)
    {
        var earlier = Hold.Record;
        var problems = Workloads[WorkloadFate.Stopped]
            .Where(workload => !Options.Replace && !earlier.StoppedOwners.Contains(workload.Uid))
            .Select(workload =>
                $"{workload} in {Name} is newer than the saved data, and could change it. "
                + "--replace puts it back or stops it, and --start-newer lets it run"
            )
            .Concat(GoesBack && !Options.IgnoreGitOps ? GitOpsProblems() : [])
            .ToList();

        // Pods that are only restarted still run while the objects are written.
        List<ImportItem> stopped =
        [
            .. Workloads.SelectMany(same => same).SelectMany(workload => PodsOn(workload, ClaimNames)),
            .. Workloads[WorkloadFate.Stopped].SelectMany(workload => workload.Pods),
        ];
        List<ImportItem> restarted = [.. Workloads[WorkloadFate.Restarted].SelectMany(workload => workload.Pods)];
        List<ImportItem> writes = [.. stopped, .. restarted, .. Overwritten, .. Claims.Select(claim => claim.Item)];
        problems.AddRange(await OwnWebhooks.FindAsync(client, Name, stopped, writes, cancellationToken));
        problems.AddRange(await OwnWebhooks.FindAsync(client, Name, restarted, restarted, cancellationToken));
        return [.. problems.Distinct()];
    }

    private IEnumerable<string> GitOpsProblems()
    {
        if (Tools.Count == 0 && Overwritten.FirstOrDefault(item => GitOpsTool.HasApplied(item.Former!)) is { } applied)
        {
            return
            [
                $"Argo CD or Flux has applied {applied.Kind} {Name}/{applied.Name}, perhaps from another cluster, "
                    + "and would undo the restore. Pause it there, and pass --ignore-gitops",
            ];
        }

        return Tools
            .Where(tool => tool.IsActive)
            .Select(tool => $"{tool} would undo the restore. Pause it: {tool.PauseCommand}");
    }
}
