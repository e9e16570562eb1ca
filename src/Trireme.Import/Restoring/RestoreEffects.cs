using Trireme.Import.Reading;
using Trireme.Import.Restoring.Holding;
using Trireme.Import.Selecting;

namespace Trireme.Import.Restoring;

/// <summary>What a restore does beyond writing objects. Each entry is one line for the plan.</summary>
/// <param name="Stops">The workloads that are interrupted, restarted or stopped.</param>
/// <param name="NotRestored">The objects and data that do not come back.</param>
/// <param name="WillAct">What begins to act on the restored objects and data.</param>
public sealed record RestoreEffects(
    IReadOnlyList<string> Stops,
    IReadOnlyList<string> NotRestored,
    IReadOnlyList<string> WillAct
)
{
    internal static RestoreEffects Of(
        IReadOnlyList<ImportItem> items,
        IReadOnlyList<NamespaceSurvey> surveys,
        IEnumerable<string> lostData
    ) =>
        new(
            [.. surveys.SelectMany(StopsOf)],
            [.. lostData, .. items.SelectMany(LossesOf), .. surveys.SelectMany(NewerClaimsOf)],
            [.. items.Select(ActionOf).OfType<string>(), .. surveys.SelectMany(ActorsOf)]
        );

    private static string NameOf(ImportItem item) =>
        item.Namespace.Length == 0 ? $"{item.Kind} {item.Name}" : $"{item.Kind} {item.Namespace}/{item.Name}";

    private static string NameOf(NamespaceSurvey survey, LiveWorkload workload) =>
        $"{workload.Kind} {survey.Name}/{workload.Name}";

    private static IEnumerable<string> StopsOf(NamespaceSurvey survey) =>
        from same in survey.Workloads
        from workload in same
        let effect = StopOf(survey, workload, same.Key)
        where effect is not null
        select $"{NameOf(survey, workload)}: {effect}";

    private static string? StopOf(NamespaceSurvey survey, LiveWorkload workload, WorkloadFate fate)
    {
        var isSaved = survey.Judge.SavedOf(workload) is { Action: not (ImportAction.Keep or ImportAction.Skip) };
        var isLostPod = workload.Kind == "Pod" && !isSaved && survey.Options.Replace;
        return fate switch
        {
            WorkloadFate.Untouched => null,
            WorkloadFate.Restarted => "restarts with its saved template and configuration",
            _ when isLostPod => "is DELETED, and nothing creates it again",
            WorkloadFate.Stopped => "is newer than the saved data, and STAYS STOPPED. --start-newer lets it run",
            _ when isSaved => "stops until its claims are restored",
            _ => "stops until its claims are restored, and then runs on them AS IT IS NOW",
        };
    }

    private static IEnumerable<string> LossesOf(ImportItem item)
    {
        // These return with their claim or their controller.
        if (item.IsSkipped && item.Kind != "PersistentVolume" && item.Reason != "created by a controller")
        {
            yield return $"{NameOf(item)}: {item.Reason}";
        }

        if (item.Action == ImportAction.Keep)
        {
            yield return $"{NameOf(item)}: the existing one stays";
        }

        foreach (var volume in item.IsSkipped ? [] : item.PodSpec.Objects("volumes"))
        {
            var source = PodReferences.SourceOf(volume);
            if (!PodReferences.IsFromApiOrImage(source))
            {
                yield return $"{NameOf(item)}: the data of its {source} volume {volume.Text("name")}";
            }
        }
    }

    private static IEnumerable<string> NewerClaimsOf(NamespaceSurvey survey) =>
        survey.NewerClaims.Select(name =>
            $"PersistentVolumeClaim {survey.Name}/{name}: it was created later, and keeps its current data"
        );

    private static string? ActionOf(ImportItem item)
    {
        var isSuspended = item.Source.Spec?.GetBoolean("suspend") == true;
        var action = item.Kind switch
        {
            _ when item.Action is ImportAction.Skip or ImportAction.Fail or ImportAction.Keep => null,
            _ when isSuspended => null,
            "CronJob" => $"runs on its schedule \"{item.Source.Spec.Text("schedule")}\", and may make up a missed run",
            "HorizontalPodAutoscaler" => $"scales {item.Source.Spec.Text("scaleTargetRef", "name")}",
            _ when !item.IsWritten => null,
            "Job" or "Pod" when !DerivedObjects.IsFinished(item) => "had not finished, and runs from its start",
            "Deployment" or "StatefulSet" or "DaemonSet" when item.Action == ImportAction.Create => "starts its pods",
            "Service" when item.Source.Spec.Text("type") is "LoadBalancer" or "NodePort" => "takes outside traffic",
            _ when item.Kind == "Ingress" || item.Resource.Group == "gateway.networking.k8s.io" => "routes requests",
            _ when item.IsWebhook => "intercepts API requests",
            _ when GitOpsTool.From(item.Resource, item.Source) is { IsActive: true } => "applies what is in Git NOW",
            _ when !ImportItem.IsBuiltIn(item.Resource.Group) => "its operator acts on it, also outside the cluster",
            _ => null,
        };
        return action is null ? null : $"{NameOf(item)}: {action}";
    }

    private static IEnumerable<string> ActorsOf(NamespaceSurvey survey)
    {
        foreach (var tool in survey.Tools)
        {
            if (tool.IsActive)
            {
                yield return $"{tool}: applies what is in Git NOW. To pause it: {tool.PauseCommand}";
            }
            else if (tool.IsPaused)
            {
                yield return $"{tool}: stays paused. Revert the release in Git, and then: {tool.ResumeCommand}";
            }
        }

        var strangers = survey
            .Workloads[WorkloadFate.Untouched]
            .Where(workload => survey.Judge.IsWholeNamespace && workload.Unfinished.Any())
            .Where(workload => survey.Judge.SavedOf(workload) is null or { Action: ImportAction.Keep });
        foreach (var workload in strangers)
        {
            yield return $"{NameOf(survey, workload)}: is newer than the saved data, and keeps running";
        }
    }
}
