using Trireme.Api.Documents;
using Trireme.Import.Planning;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Holding;

/// <summary>Compares the part of two objects that decides what pods do. The number of replicas is no part of it.</summary>
internal static class Behavior
{
    public static bool Differs(ImportItem item, ApiDocument one, ApiDocument other) =>
        !ApiNode.DeepEquals(Of(item, one), Of(item, other));

    private static ApiNode? Of(ImportItem item, ApiDocument document)
    {
        var portable = PortableForm.Of(item.Kind, document);
        return item.Kind switch
        {
            "ConfigMap" or "Secret" => new ApiArray([
                portable.Root.GetObject("data") ?? [],
                portable.Root.GetObject("binaryData") ?? [],
            ]),
            "CronJob" => portable.Find("spec", "jobTemplate"),
            not "Pod" when item.PodSpec is not null => portable.Find("spec", "template"),
            _ => portable.Spec,
        };
    }
}
