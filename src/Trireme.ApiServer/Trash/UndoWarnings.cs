using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Trash;

/// <summary>Says what <c>undelete</c> will not bring back of a namespace or a claim.</summary>
/// <param name="reader">Finds claims and volumes.</param>
/// <param name="measure">The bytes of a namespace's objects.</param>
/// <param name="maxBytes">The size of the trash.</param>
/// <param name="time">Tells whether the report on storage is current.</param>
internal sealed class UndoWarnings(IResourceReader reader, Func<string, long> measure, long maxBytes, TimeProvider time)
{
    private const int MaxNames = 3;

    public IEnumerable<string> Of(Deletion deletion)
    {
        var metadata = deletion.Old.Metadata;
        if (metadata.IsTerminating || metadata.Name is not { } name)
        {
            return [];
        }

        return deletion.Resource switch
        {
            { Group: "", Resource: "namespaces" } => OfNamespace(name),
            { Group: "", Resource: TrashStore.Claims } when LosesData(deletion.Old.Spec?.GetString("volumeName")) =>
            [
                DataWarning([name]),
            ],
            _ => [],
        };
    }

    private static string DataWarning(List<string> claims)
    {
        var others = claims.Count > MaxNames ? $" and {claims.Count - MaxNames} more" : "";
        return "this cannot be undone: the trash keeps only local volumes on nodes without disk pressure, and "
            + $"replicated ones while storage is under {StorageUsage.CriticalPercent}% full, so the data of these claims "
            + $"will be erased: {string.Join(", ", claims.Take(MaxNames))}{others}";
    }

    private IEnumerable<string> OfNamespace(string name)
    {
        if (measure(name) > TrashBudget.ShareOf(maxBytes, isDeleted: true))
        {
            yield return "this may be impossible to undo: the namespace's objects are larger than half of the trash";
        }

        var claims = reader
            .List("", TrashStore.Claims, name)
            .Where(claim => LosesData(claim.Field("spec.volumeName")))
            .Select(claim => claim.Name)
            .ToList();
        if (claims.Count > 0)
        {
            yield return DataWarning(claims);
        }
    }

    private bool LosesData(string? volumeName)
    {
        if (volumeName is null or "" || reader.Get("", TrashStore.Volumes, null, volumeName) is not { } found)
        {
            return false;
        }

        var metadata = ApiDocument.Parse(found.Json.Span).Metadata;
        var isLocal = metadata.GetAnnotation(LocalVolumes.ProvisionedBy) == LocalVolumes.Provisioner;
        var isKept =
            (isLocal && !HasDiskPressure(metadata.GetAnnotation(VolumeClaims.SelectedNode)))
            || found.Field("spec.persistentVolumeReclaimPolicy") == PersistentVolumeReclaimPolicy.Retain
            || (found.Field("spec.csi.driver") == ReplicatedStorage.Driver && !IsStorageNearlyFull());
        return !isKept;
    }

    private bool HasDiskPressure(string? node) =>
        node is not null
        && reader.Get("", "nodes", null, node) is { } found
        && ModelJson
            .Read<Node>(found.Json.Span)
            .Status?.Conditions?.Exists(condition => condition is { Type: "DiskPressure", Status: "True" }) == true;

    private bool IsStorageNearlyFull() =>
        reader.Get("", "configmaps", "kube-system", ReplicatedStorage.StatusConfigMap) is { } status
        && StorageReport.Of(ModelJson.Read<ConfigMap>(status.Json.Span), time.GetUtcNow())
            is { Error: null, Usage.Percent: >= StorageUsage.CriticalPercent };
}
