using Trireme.Api.Schema;
using Trireme.Import.Reading;

namespace Trireme.Import.Selecting;

/// <summary>Recognizes what controllers recreate, work that has finished, and what depends on skipped objects.</summary>
internal static class DerivedObjects
{
    // Tekton, Velero, Argo Workflows and CloudNativePG mark a finished run with one of these status fields.
    private static readonly string[] s_endTimes = ["completionTime", "completionTimestamp", "finishedAt", "stoppedAt"];

    public static void Skip(List<ImportItem> items)
    {
        var manualServices = items
            .Where(item => item.Kind == "Service" && item.Source.Find("spec", "selector") is null)
            .Select(item => (item.Namespace, item.Name))
            .ToHashSet();
        foreach (var item in items.Where(item => !item.IsSkipped))
        {
            if (item.Source.Metadata.IsTerminating)
            {
                item.Skip("being deleted");
            }
            else if (
                IsGenerated(item) || (item.Kind == "Endpoints" && !manualServices.Contains((item.Namespace, item.Name)))
            )
            {
                item.Skip("created by a controller");
            }
            else if (IsFinished(item))
            {
                item.Skip(
                    "finished",
                    item.Release is null
                        ? null
                        : "It has finished and is not copied, but the next 'helm upgrade' creates and runs it again"
                );
            }
            else if (item.Kind == "VolumeSnapshot.snapshot.storage.k8s.io")
            {
                item.Skip("volume data", "Volume snapshots are not copied");
            }
        }
    }

    /// <summary>Links objects to their owners, and skips those whose owners, namespace or backend stay behind.</summary>
    public static void SkipDependents(List<ImportItem> items)
    {
        int before;
        do
        {
            var kept = items.FindAll(item => !item.IsSkipped);
            before = kept.Count;
            var byUid = kept.ToLookup(item => item.Source.Metadata.Uid);
            var services = kept.Where(item => item.Kind == "Service")
                .Select(item => (item.Namespace, item.Name))
                .ToHashSet();
            var deleted = items
                .Where(item => item.Kind == "Namespace" && item.Source.Metadata.IsTerminating)
                .Select(item => item.Name)
                .ToHashSet();
            foreach (var item in kept)
            {
                var references = item.Source.Metadata.Node.Objects("ownerReferences").ToList();
                item.Owners.Clear();
                item.Owners.AddRange(references.SelectMany(reference => byUid[reference.Text("uid")]));
                if (deleted.Contains(item.Namespace))
                {
                    item.Skip("being deleted");
                }
                else if (references.Count > 0 && item.Owners.Count == 0 && item.MappedTo is null)
                {
                    var isTemporary = references.TrueForAll(reference =>
                        reference.Text("kind") is "Pod" or "Job" or "Node"
                    );
                    item.Skip("its owner is not copied", isTemporary ? null : "Not copied, because its owner is not");
                }
                else if (!item.Backends.All(services.Contains))
                {
                    item.Skip("its Service is not copied", "Not copied, because the Service that it calls is not");
                }
            }
        } while (items.Count(item => !item.IsSkipped) < before);
    }

    private static bool IsGenerated(ImportItem item)
    {
        var controller = item
            .Source.Metadata.Node.Objects("ownerReferences")
            .FirstOrDefault(owner => owner.GetBoolean("controller") == true);
        return item.Kind switch
        {
            "Pod" or "Job" => controller is not null,
            "ReplicaSet" => controller is not null && GroupVersion.Of(controller.Text("apiVersion")).Group == "apps",
            "EndpointSlice" => controller is not null
                || item.Source.Root.Objects("endpoints").Any(e => e["targetRef"] is not null),
            "Endpoints" => item
                .Source.Root.Objects("subsets")
                .SelectMany(s => s.Objects("addresses"))
                .Any(a => a["targetRef"] is not null),
            _ => false,
        };
    }

    public static bool IsFinished(ImportItem item) =>
        item.Kind switch
        {
            "Job" => item.Source.HasCondition("Complete") || item.Source.HasCondition("Failed"),
            "Pod" => item.Source.Status.Text("phase") is "Succeeded" or "Failed",
            _ => s_endTimes.Any(name => item.Source.Status.Text(name).Length > 0),
        };
}
