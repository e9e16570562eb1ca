using Trireme.Api.Documents;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>A claim begins as pending; its two fields for a source of data say the same (KEP-1495).</summary>
internal sealed class PersistentVolumeClaimStrategy : ResourceStrategy
{
    public override void PrepareForCreate(WriteRequest request, ApiDocument obj)
    {
        obj["status"] = new ApiObject { { "phase", "Pending" } };
        MirrorSource(obj.Spec ?? []);
    }

    public override void PrepareForUpdate(WriteRequest request, ApiDocument obj, ApiDocument old)
    {
        base.PrepareForUpdate(request, obj, old);
        if (ApiNode.DeepEquals(old.Spec?["dataSource"], old.Spec?["dataSourceRef"]))
        {
            MirrorSource(obj.Spec ?? [], hadSource: old.Spec?["dataSource"] is not null);
        }
    }

    /// <summary>A source of an unknown kind in the older field alone is dropped, unless the claim has had one.</summary>
    private static void MirrorSource(ApiObject spec, bool hadSource = false)
    {
        var (source, reference) = (spec.GetObject("dataSource"), spec.Find("dataSourceRef", "namespace") is null ? spec["dataSourceRef"] : null);
        var isKnown = (source?.GetString("apiGroup") ?? "", source?.GetString("kind")) is ("", "PersistentVolumeClaim") or ("snapshot.storage.k8s.io", "VolumeSnapshot");
        spec["dataSource"] = reference is null && !isKnown && !hadSource ? null : source ?? reference?.DeepClone();
        spec["dataSourceRef"] = reference ?? spec["dataSource"]?.DeepClone();
    }
}
