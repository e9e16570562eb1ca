using Trireme.Api.Documents;
using Trireme.Api.Trash;
using Trireme.Import.Planning;
using Trireme.Import.Reading;
using Trireme.Import.Restoring;

namespace Trireme.Import;

/// <summary>Writes saved objects as manifests that <c>kubectl apply</c> takes in any cluster.</summary>
public static class SavedYaml
{
    /// <summary>Leaves out what the API server assigns, and what controllers create again from the others.</summary>
    public static string Of(IEnumerable<SavedObject> saved)
    {
        var documents =
            from one in saved
            let item = new ImportItem(one.Resource, one.Document.Clone())
            where
                !TransientObjects.Contains(one.Resource, one.Document)
                && item.Kind != "PersistentVolume"
                && !IsGenerated(item)
            orderby item.Resource.Namespaced, item.Kind, item.Name
            select YamlDocuments.ToYaml(Portable(item).Root);
        return string.Join("---\n", documents);
    }

    // An operator's Secret or claim cannot be made again with the same content.
    private static bool IsGenerated(ImportItem item) =>
        item.Kind is "Pod" or "ReplicaSet" or "ControllerRevision" or "Job"
        && item.Source.Metadata.OwnerReferences is { Count: > 0 };

    private static ApiDocument Portable(ImportItem item)
    {
        if (item.IsClaim)
        {
            PortableForm.Unbind(item.Source);
        }

        return PortableForm.Of(item.Kind, item.Source);
    }
}
