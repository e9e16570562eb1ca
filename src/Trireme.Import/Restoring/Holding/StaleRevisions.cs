using Trireme.Api.Documents;
using Trireme.Api.Models.Apps.V1;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Holding;

/// <summary>Removes what would create pods of a later template after a workload has its saved one again.</summary>
internal sealed class StaleRevisions(ObjectClient client)
{
    /// <summary>The revision that a StatefulSet gives to pods below its partition, unless the saved set had it too.</summary>
    public static string? FindFallback(ImportItem set, ImportItem saved)
    {
        var current = set.Source.Status.Text("currentRevision");
        var isKnown =
            current == set.Source.Status.Text("updateRevision")
            || current == saved.Source.Status.Text("currentRevision");
        return isKnown ? null : current;
    }

    public static bool IsObserved(ApiDocument document) =>
        document.Status?.GetInt64("observedGeneration") >= document.Metadata.Generation;

    /// <summary>The ReplicaSets of a Deployment's other templates.</summary>
    public static IEnumerable<ImportItem> OtherReplicaSets(LiveWorkload workload) =>
        workload is { Kind: "Deployment", Root: { } deployment }
            ? workload.Members.Where(member => member.Kind == "ReplicaSet" && !HasTemplateOf(member, deployment))
            : [];

    /// <summary>Takes the next step. Returns true once the controller can create only pods of the current template.</summary>
    public async Task<bool> TryRetireAsync(LiveWorkload workload, ImportItem saved, CancellationToken cancellationToken)
    {
        if (workload.Root is not { Kind: not ("Pod" or "Job" or "CronJob") } root)
        {
            return true;
        }

        if (!IsObserved(root.Source))
        {
            return false;
        }

        if (root.Kind == "StatefulSet" && FindFallback(root, saved) is { } revision)
        {
            await client.DeleteAsync(
                ControllerRevision.Resource.Path(root.Namespace, revision),
                new(),
                cancellationToken
            );
            return false;
        }

        // A rolling update keeps these until the new pods are available, which the hold prevents.
        var others = OtherReplicaSets(workload).ToList();
        var active = others.Intersect(workload.ActiveReplicaSets).ToList();
        foreach (var set in active)
        {
            var none = new ApiObject { ["spec"] = new ApiObject { ["replicas"] = 0 } };
            await client.PatchAsync(set.Path, none, cancellationToken);
        }

        return active.Count == 0 && others.TrueForAll(set => IsObserved(set.Source));
    }

    private static bool HasTemplateOf(ImportItem set, ImportItem deployment) =>
        ApiNode.DeepEquals(TemplateOf(set), TemplateOf(deployment));

    private static ApiNode? TemplateOf(ImportItem item)
    {
        var template = item.Source.Find("spec", "template")?.DeepClone();
        template?.Find("metadata", "labels")?.AsObject()?.Remove("pod-template-hash");
        return template;
    }
}
