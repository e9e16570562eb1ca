using Trireme.Api.Documents;
using Trireme.Api.Models;

namespace Trireme.Api.Trash;

/// <summary>Recognizes the objects that neither the trash keeps nor a restore brings back.</summary>
/// <remarks>What an operator owns is not among them: it would replace a lost Secret or claim with an empty one.</remarks>
public static class TransientObjects
{
    public static bool Contains(string group, string plural, ApiDocument document)
    {
        var metadata = document.Metadata;
        var controller = metadata.OwnerReferences?.Objects.FirstOrDefault(o => o.GetBoolean("controller") == true);
        return (group, plural) switch
        {
            // Trireme's own records. Some of them hold keys that are deleted on purpose.
            _ when IsSystemRecord(metadata) => true,
            ("", "secrets") => document.Root.GetString("type") == WellKnownSecretTypes.BootstrapToken,
            ("", "configmaps") => metadata.Name == "kube-root-ca.crt",
            ("", "endpoints") => metadata.GetLabel("endpoints.kubernetes.io/managed-by") is not null,
            ("", "persistentvolumeclaims") => controller is not null && IsTemporaryClaim(metadata, controller),
            ("", "pods") => controller is not null || document.Status?.GetString("phase") is "Succeeded" or "Failed",
            ("apps", "replicasets") => controller?.GetString("apiVersion") == "apps/v1",
            ("batch", "jobs") => controller is not null,
            ("discovery.k8s.io", "endpointslices") or ("resource.k8s.io", "resourceclaims") => controller is not null,
            ("apiregistration.k8s.io", _) => metadata.GetLabel("kube-aggregator.kubernetes.io/automanaged") is not null,
            ("", "events" or "nodes") or ("events.k8s.io" or "coordination.k8s.io", _) => true,
            ("apps", "controllerrevisions") or ("networking.k8s.io", "ipaddresses") => true,
            ("certificates.k8s.io", "certificatesigningrequests" or "podcertificaterequests") => true,
            ("storage.k8s.io", "volumeattachments" or "csinodes" or "csistoragecapacities") => true,
            ("resource.k8s.io", "resourceslices") => true,
            _ => false,
        };
    }

    public static bool Contains(ResourceInfo resource, ApiDocument document) =>
        Contains(resource.Group, resource.Plural, document);

    // Only the owner can say so. A controller and a data source prove nothing: a database restored from a snapshot has both.
    private static bool IsTemporaryClaim(DocumentMetadata claim, ApiObject controller) =>
        (controller.GetString("apiVersion")?.Split('/')[0], controller.GetString("kind")) switch
        {
            (_, nameof(Models.Core.V1.Pod)) => true,
            ("velero.io", "DataUpload") => true,
            ("volsync.backube", _) => claim.GetLabel("volsync.backube/cleanup") is not null,
            _ => false,
        };

    private static bool IsSystemRecord(DocumentMetadata metadata) =>
        metadata is { Namespace: "kube-system", Name: { } name }
        && (
            name.StartsWith("trireme-", StringComparison.Ordinal)
            || name.StartsWith("node-name.", StringComparison.Ordinal)
        );
}
