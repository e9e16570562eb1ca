using Trireme.Api;
using Trireme.Api.Defaulting;
using Trireme.Api.Documents;
using Trireme.Api.Volumes;
using Trireme.Import.Reading;

namespace Trireme.Import.Planning;

/// <summary>An object without what its cluster assigned to it. Copies are created from this form and compared in it.</summary>
internal static class PortableForm
{
    private static readonly string[] s_assignedAnnotations =
    [
        ImportRecord.Annotation,
        ObjectDefaults.TemplateGeneration,
        "deployment.kubernetes.io/",
        "pv.kubernetes.io/",
        "volume.kubernetes.io/",
        "volume.beta.kubernetes.io/storage-provisioner",
        "kubernetes.io/service-account.uid",
        "objectset.rio.cattle.io/",
        "cni.projectcalico.org/",
        "k8s.v1.cni.cncf.io/network-status",
    ];

    private static readonly string[] s_assignedLabels =
    [
        "batch.kubernetes.io/controller-uid",
        "objectset.rio.cattle.io/hash",
        "kubernetes.io/legacy-token-last-used",
        "kubernetes.io/legacy-token-invalid-since",
    ];

    /// <summary>What the target should hold for an object of the source.</summary>
    public static ApiDocument Desired(ImportItem item)
    {
        var desired = Of(item.Kind, item.MappedTo ?? item.Source);
        if (item.MappedTo is not null)
        {
            desired["metadata"] = new ApiObject { ["name"] = item.Name };
            foreach (var (key, value) in item.MappedAnnotations)
            {
                desired.Metadata.SetAnnotation(key, value);
            }

            // A mapping must not start deleting volumes that the source's class retained.
            if (item.Source.Root.Text("reclaimPolicy") == "Retain")
            {
                desired["reclaimPolicy"] = "Retain";
            }
        }

        if (item.Kind is "CronJob" or "Job")
        {
            desired.Root.GetOrAddObject("spec")["suspend"] = true;
        }

        // The target keeps its own default classes.
        Remove(
            desired.Metadata.Annotations,
            VolumeClaims.IsDefaultClass,
            "storageclass.beta.kubernetes.io/is-default-class",
            WellKnownAnnotations.IsDefaultIngressClass
        );
        RemoveEmptyMaps(desired);
        return desired;
    }

    /// <summary>Removes what describes a claim's former binding.</summary>
    public static void Unbind(ApiDocument claim)
    {
        Remove(claim.Spec, "volumeName", "dataSource", "dataSourceRef");
        claim.Metadata.Annotations?.RemoveAll(IsAssigned);
    }

    public static ApiDocument Of(string kind, ApiDocument original)
    {
        var copy = original.Clone();
        copy.Root.Remove("status");
        RemoveAssignedFields(kind, copy);

        // Controllers add their finalizers again. One whose controller stays behind would block deletion for ever.
        copy.Metadata.Node?.RemoveAll(name => name is not ("name" or "namespace" or "labels" or "annotations"));
        copy.Metadata.Annotations?.RemoveAll(IsAssigned);
        Remove(copy.Metadata.Labels, s_assignedLabels);
        RemoveEmptyMaps(copy);
        return copy;
    }

    /// <summary>The merge patch that turns one form into another. It leaves assigned fields alone.</summary>
    public static ApiObject Difference(ApiObject before, ApiObject after)
    {
        var patch = new ApiObject();
        foreach (
            var name in before
                .Concat(after)
                .Select(pair => pair.Key)
                .Distinct()
                .Where(name => !ApiNode.DeepEquals(before[name], after[name]))
        )
        {
            patch.Set(
                name,
                (before[name], after[name]) switch
                {
                    (ApiObject old, ApiObject changed) => Difference(old, changed),
                    (ApiObject old, null) when name is "annotations" or "labels" => Difference(old, []),
                    (_, var value) => value?.DeepClone() ?? ApiScalar.Null,
                }
            );
        }

        return patch;
    }

    private static bool IsAssigned(string annotation) =>
        s_assignedAnnotations.Any(prefix => annotation.StartsWith(prefix, StringComparison.Ordinal));

    private static void RemoveAssignedFields(string kind, ApiDocument copy)
    {
        var spec = copy.Spec;
        switch (kind)
        {
            case "Namespace":
                Remove(copy.Root, "spec");
                Remove(copy.Metadata.Labels, "kubernetes.io/metadata.name");
                break;
            case "Service":
                Remove(spec, "clusterIPs", "ipFamilies", "healthCheckNodePort");
                if (spec.Text("clusterIP") != "None")
                {
                    Remove(spec, "clusterIP");
                }

                break;
            case "PersistentVolumeClaim":
                Remove(spec, "dataSource", "dataSourceRef");
                if (copy.Metadata.GetAnnotation(VolumeClaims.BoundByController) is not null)
                {
                    Remove(spec, "volumeName");
                }

                break;
            case "Secret" when copy.Root.Text("type") == WellKnownSecretTypes.ServiceAccountToken:
                Remove(copy.Root, "data");
                break;
            case "ClusterRole" when copy["aggregationRule"] is not null:
                Remove(copy.Root, "rules");
                break;
            case "Job" when spec?.GetBoolean("manualSelector") != true:
                Remove(spec, "selector");
                Remove(copy.Metadata.Labels, "controller-uid");
                Remove(spec?.Find("template", "metadata", "labels"), ["controller-uid", .. s_assignedLabels]);
                break;
            case "Pod":
                Remove(spec, "nodeName", "priority", "overhead", "ephemeralContainers");
                break;
        }
    }

    private static void RemoveEmptyMaps(ApiDocument document) =>
        Remove(
            document.Metadata.Node,
            [.. document.Metadata.Node!.Where(pair => pair.Value is ApiObject { Count: 0 }).Select(pair => pair.Key)]
        );

    private static void Remove(ApiNode? node, params string[] names) =>
        node?.AsObject()?.RemoveAll(name => names.Contains(name));
}
