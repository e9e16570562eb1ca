using Trireme.Api.Defaulting;
using Trireme.Api.Documents;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>Counts the changes of a DaemonSet's template in an annotation.</summary>
internal sealed class DaemonSetStrategy : ResourceStrategy
{
    public override void PrepareForCreate(WriteRequest request, ApiDocument obj)
    {
        base.PrepareForCreate(request, obj);
        obj.Metadata.SetAnnotation(ObjectDefaults.TemplateGeneration, $"{Count(obj)}");
    }

    public override void PrepareForUpdate(WriteRequest request, ApiDocument obj, ApiDocument old)
    {
        base.PrepareForUpdate(request, obj, old);
        obj.Metadata.SetAnnotation(ObjectDefaults.TemplateGeneration, $"{Count(old) + (ApiNode.DeepEquals(obj.Spec?["template"], old.Spec?["template"]) ? 0 : 1)}");
    }

    private static long Count(ApiDocument set) => long.TryParse(set.Metadata.GetAnnotation(ObjectDefaults.TemplateGeneration), out var count) ? Math.Max(count, 1) : 1;
}
