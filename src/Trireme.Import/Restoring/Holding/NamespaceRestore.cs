using Trireme.Api.Documents;
using Trireme.Client;
using Trireme.Import.Reading;
using Trireme.Import.Selecting;
using Trireme.Primitives;

namespace Trireme.Import.Restoring.Holding;

/// <summary>The steps that stop and start the workloads of one namespace. Each can be repeated.</summary>
/// <remarks>
/// Restored data can be reached only through a pod that mounts it, and the hold refuses those. So whatever else must
/// not see that data has only to be gone when the hold ends. An API server learns of the hold through the same watch as
/// of later changes, so no controller sees a pod go before its server refuses the next.
/// </remarks>
internal sealed class NamespaceRestore(ObjectClient client, NamespaceSurvey survey)
{
    private const string Nudge = "trireme.dev/restored";

    // Some operators report a generation only once its pods run, which the hold prevents.
    private static readonly TimeSpan s_operatorPatience = TimeSpan.FromSeconds(10);

    private readonly HoldRecord _earlier = survey.Hold.Record;
    private readonly bool _needsPausedTools = survey.GoesBack && !survey.Options.IgnoreGitOps;
    private readonly List<LiveWorkload> _stopped = [.. survey.Workloads[WorkloadFate.Stopped]];
    private readonly List<string> _restarts =
    [
        .. survey.Workloads[WorkloadFate.Restarted].Select(workload => workload.Key),
    ];

    /// <summary>What the user must know about the hold as it is now. Null without one.</summary>
    public string? Notice =>
        survey.Hold.Record switch
        {
            { IsUnfinished: true } record =>
                $"The restore is unfinished, and no pod can start on these claims in {survey.Name}: "
                    + $"{string.Join(", ", record.Claims.Keys)}. Run the same command to continue. "
                    + $"To abandon it: {HoldPolicy.ReleaseCommand(survey.Name)}",
            { IsEmpty: false } => $"These stay stopped in {survey.Name}: {string.Join(", ", _stopped.Where(IsHeld))}. "
                + $"Delete those that must not run, and then: {HoldPolicy.ReleaseCommand(survey.Name)}",
            _ => null,
        };

    /// <summary>Holds the claims that have no volume, and so no running pod. They would take a new one as soon as it is full.</summary>
    public async Task ReserveAsync(Waiter waiter, DateTimeOffset now, CancellationToken cancellationToken)
    {
        var claims = _earlier.Claims.ToDictionary();
        var unbound = survey.Claims.Where(claim => !claim.ReplacesVolume).Select(claim => claim.Item.Name).ToList();
        unbound.ForEach(name => claims.TryAdd(name, new("", "")));
        if (claims.Count > 0)
        {
            var record = _earlier with { Claims = claims, Began = _earlier.Began ?? now };
            await survey.Hold.WriteAsync(record, cancellationToken);
            await DeletePodsAsync(workload => survey.PodsOn(workload, unbound), waiter, cancellationToken);
        }
    }

    /// <summary>Undoes <see cref="ReserveAsync"/>.</summary>
    public Task UnreserveAsync(CancellationToken cancellationToken) =>
        survey.Hold.WriteAsync(_earlier, cancellationToken);

    /// <summary>Holds all claims and newer workloads, and waits until their pods are gone.</summary>
    public async Task StopAsync(Waiter waiter, DateTimeOffset now, CancellationToken cancellationToken)
    {
        var record = new HoldRecord
        {
            Claims = survey.Claims.ToDictionary(
                claim => claim.Item.Name,
                claim => new HeldClaim(claim.Volume, claim.Source)
            ),
            Restarts = _restarts,
            StoppedOwners = [.. _stopped.Where(IsHeld).SelectMany(workload => workload.OwnerUids).Distinct()],
            Began = survey.Hold.Record.Began ?? now,
        };
        await survey.Hold.WriteAsync(record, cancellationToken);
        await DeletePodsAsync(
            workload => IsStopped(workload) ? UnfinishedPods(workload) : survey.PodsOn(workload, survey.ClaimNames),
            waiter,
            cancellationToken
        );
    }

    /// <summary>After the objects are written: removes the pods, Jobs and revisions of what they were before.</summary>
    public async Task RestartAsync(Waiter waiter, CancellationToken cancellationToken)
    {
        if (_restarts.Count == 0)
        {
            return;
        }

        await waiter.UntilAsync(() => RetireRevisionsAsync(cancellationToken), cancellationToken);
        await waiter
            .AtMost(s_operatorPatience)
            .TryUntilAsync(() => FindUnobservedAsync(cancellationToken), cancellationToken);

        var workloads = await ListRestartedAsync(cancellationToken);
        var outdated = workloads
            .SelectMany(workload => workload.Unfinished.Where(member => IsReplaceable(workload, member)))
            .Select(member => member.Source.Metadata.Uid)
            .ToHashSet();
        await DeletePodsAsync(
            workload => workload.Members.Where(member => outdated.Contains(member.Source.Metadata.Uid)),
            waiter,
            cancellationToken
        );

        // Only now, because they show whose the pods are. An automatic rollback could return to them.
        foreach (var workload in workloads)
        {
            foreach (var set in StaleRevisions.OtherReplicaSets(workload).Where(set => IsLater(set, workload)))
            {
                await client.DeleteAsync(set, cancellationToken);
            }
        }
    }

    /// <summary>Also stops the workloads that have appeared since the plan.</summary>
    public async Task StopLatecomersAsync(Waiter waiter, DateTimeOffset now, CancellationToken cancellationToken)
    {
        var workloads = await LiveWorkload.ListAsync(client, survey.Name, cancellationToken);
        var stopped = workloads.FindAll(one => IsStopped(one) || survey.Judge.Judge(one) == WorkloadFate.Stopped);
        _stopped.RemoveAll(known => stopped.Exists(workload => workload.Uid == known.Uid));
        _stopped.AddRange(stopped);
        await StopAsync(waiter, now, cancellationToken);
    }

    /// <exception cref="ConfigurationException">A GitOps tool has been resumed, and would undo the restore.</exception>
    public async Task CheckToolsAsync(CancellationToken cancellationToken)
    {
        if (!_needsPausedTools)
        {
            return;
        }

        var known = survey.Tools.Select(tool => tool.ToString()).ToHashSet();
        var tools = await GitOpsTool.FindAsync(client, survey.Name, cancellationToken);
        if (tools.Find(tool => tool.IsActive && known.Contains(tool.ToString())) is { } resumed)
        {
            throw new ConfigurationException(
                $"{resumed} has been resumed, and would undo the restore. Pause what manages it, and then: {resumed.PauseCommand}"
            );
        }
    }

    /// <summary>Ends the hold on the claims.</summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await survey.Hold.WriteAsync(new() { StoppedOwners = survey.Hold.Record.StoppedOwners }, cancellationToken);
        var waiting = (await LiveWorkload.ListAsync(client, survey.Name, cancellationToken))
            .Where(workload => !IsStopped(workload))
            .SelectMany(workload => workload.Unfinished)
            .Where(member => member.Kind is not ("Pod" or "Deployment" or "CronJob"))
            .Where(member => member.Source.Spec?.GetInt32("replicas") != 0)
            .Where(member => PodReferences.Mounts(member, survey.ClaimNames));
        foreach (var member in waiting)
        {
            await NudgeAsync(member, cancellationToken);
        }
    }

    // A bare pod is deleted, and leaves nothing to hold.
    private static bool IsHeld(LiveWorkload workload) => workload.Kind != "Pod";

    private static IEnumerable<ImportItem> UnfinishedPods(LiveWorkload workload) =>
        workload.Pods.Where(pod => !DerivedObjects.IsFinished(pod));

    private static bool IsReplaceable(LiveWorkload workload, ImportItem member) =>
        member.Kind == "Pod" || (member.Kind == "Job" && workload.Kind != "Job");

    private bool IsStopped(LiveWorkload workload) => _stopped.Exists(known => known.Uid == workload.Uid);

    private bool IsLater(ImportItem set, LiveWorkload deployment)
    {
        const string Revision = "deployment.kubernetes.io/revision";
        var saved = survey.Judge.SavedOf(deployment)!;
        return saved.Source.Metadata.Uid != deployment.Uid
            || !long.TryParse(saved.Annotation(Revision), out var savedRevision)
            || !long.TryParse(set.Annotation(Revision), out var revision)
            || revision > savedRevision;
    }

    private async Task<List<LiveWorkload>> ListRestartedAsync(CancellationToken cancellationToken) =>
        (await LiveWorkload.ListAsync(client, survey.Name, cancellationToken)).FindAll(workload =>
            _restarts.Contains(workload.Key)
        );

    private async Task<Obstacle?> RetireRevisionsAsync(CancellationToken cancellationToken)
    {
        var (revisions, obstacle) = (new StaleRevisions(client), (Obstacle?)null);
        foreach (var workload in await ListRestartedAsync(cancellationToken))
        {
            if (!await revisions.TryRetireAsync(workload, survey.Judge.SavedOf(workload)!, cancellationToken))
            {
                obstacle = new($"The controller of {workload} has not taken up the saved template");
            }
        }

        return obstacle;
    }

    private async Task<Obstacle?> FindUnobservedAsync(CancellationToken cancellationToken)
    {
        foreach (var workload in survey.Workloads[WorkloadFate.Restarted].Where(workload => workload.IsCustom))
        {
            var live = await client.Reader.FindAsync(survey.Judge.SavedOf(workload)!.Path, cancellationToken);
            if (live is not null && !StaleRevisions.IsObserved(live))
            {
                return new($"The operator of {workload} has not seen the saved object");
            }
        }

        return null;
    }

    private Task DeletePodsAsync(
        Func<LiveWorkload, IEnumerable<ImportItem>> select,
        Waiter waiter,
        CancellationToken cancellationToken
    ) =>
        waiter.UntilAsync(
            async () =>
            {
                var workloads = await LiveWorkload.ListAsync(client, survey.Name, cancellationToken);
                var remaining = workloads.SelectMany(select).ToList();
                foreach (var member in remaining)
                {
                    await client.DeleteAsync(member, cancellationToken);
                }

                return remaining is [var first, ..]
                    ? new Obstacle(
                        $"{first.Kind} {survey.Name}/{first.Name} does not stop. Its node may be down, or a finalizer hold it"
                    )
                    : null;
            },
            cancellationToken
        );

    // A controller whose pods were refused waits for up to 30 s before its next try, unless its object changes.
    private async Task NudgeAsync(ImportItem member, CancellationToken cancellationToken)
    {
        try
        {
            foreach (var value in new ApiNode[] { "true", ApiScalar.Null })
            {
                var annotations = new ApiObject();
                annotations.Set(Nudge, value);
                var patch = new ApiObject { ["metadata"] = new ApiObject { ["annotations"] = annotations } };
                await client.PatchAsync(member.Path, patch, cancellationToken);
            }
        }
        catch (ApiException)
        {
            // It starts all the same, only later.
        }
    }
}
