using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Volumes;

namespace Trireme.ApiServer.Admission;

/// <summary>A node agent changes only its own node, its own lease and the pods that run on it: one machine taken over is not the cluster.</summary>
/// <remarks>https://kubernetes.io/docs/reference/access-authn-authz/admission-controllers/#noderestriction</remarks>
internal sealed class NodeRestriction(ResourceLookup lookup) : IAdmissionPlugin
{
    /// <summary>What a node may say of a claim that it has mounted: how large the volume is, and how resizing it goes.</summary>
    private static readonly string[] s_claimStatus = ["capacity", "conditions", "allocatedResources", "allocatedResourceStatuses"];

    /// <summary>The control plane's records in a Node. They delay evacuations and drains of other nodes.</summary>
    private static readonly string[] s_reservedAnnotations = [NodeEvacuation.Annotation, FailoverAnnotations.CordonedFor];

    /// <inheritdoc/>
    public string Name => "NodeRestriction";

    /// <inheritdoc/>
    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request.User.NodeName is not { } node)
        {
            return;
        }

        switch (request.Resource.Group, request.Resource.Plural)
        {
            case ("", "pods") when request.Operation == AdmissionOperation.Create:
                await CheckMirrorPodAsync(request, node, cancellationToken);
                break;
            case ("", "pods"):
                CheckPod(request, node);
                break;
            case ("", "nodes"):
                CheckNode(request, node);
                break;
            case ("", "persistentvolumeclaims"):
                CheckClaim(request, node);
                break;
            case ("", "persistentvolumes"):
                await CheckVolumeAsync(request, node, cancellationToken);
                break;
            case ("certificates.k8s.io", "podcertificaterequests"):
                await PodCertificateRestriction.CheckAsync(request, node, lookup, cancellationToken);
                break;
            case ("coordination.k8s.io", "leases"):
                Demand(request, request.Namespace == "kube-node-lease", "can only access leases in the \"kube-node-lease\" system namespace");
                Demand(request, (FencingLeases.NodeOf(request.Name) ?? request.Name) == node, "can only access node lease with the same name as the requesting node");
                break;
            case ("" or "events.k8s.io", "events"):
                Demand(request, !NamesOtherHost(request.Object, node) && !NamesOtherHost(request.OldObject, node), "can only write events whose source is the requesting node");
                break;
            case ("storage.k8s.io", "csinodes"):
                Demand(request, request.Name == node, "can only access CSINode with the same name as the requesting node");
                break;
            case ("resource.k8s.io", "resourceslices"):
                Demand(
                    request,
                    new[] { request.Object, request.OldObject }.OfType<ApiDocument>().All(s => s.Spec?.GetString("nodeName") == node),
                    "can only access ResourceSlice with the same NodeName as the requesting node");
                break;
        }
    }

    /// <summary>
    /// A node makes no pods but those that show what it runs from files. That they name nothing of the API is demanded of everybody's mirror pods
    /// (<see cref="ServiceAccountAdmission"/>).
    /// </summary>
    private async ValueTask CheckMirrorPodAsync(AdmissionRequest request, string node, CancellationToken cancellationToken)
    {
        var pod = request.Object!;
        Demand(
            request,
            pod.Metadata.Annotations?.ContainsKey(PodStates.MirrorAnnotation) == true,
            $"pod does not have \"{PodStates.MirrorAnnotation}\" annotation, node \"{node}\" can only create mirror pods");
        Demand(request, pod.Spec?.GetString("nodeName") == node, $"node \"{node}\" can only create pods with spec.nodeName set to itself");
        var owner = pod.Metadata.OwnerReferences is { Count: 1 } owners ? owners[0].AsObject() : null;
        Demand(
            request,
            owner?.GetString("apiVersion") == "v1" && owner.GetString("kind") == "Node" && owner.GetString("name") == node
                && owner.GetBoolean("controller") == true && owner.GetBoolean("blockOwnerDeletion") != true,
            $"node \"{node}\" can only create pods with a single controller owner reference set to itself, which does not block its deletion");
        var registered = await lookup.FindAsync("", "nodes", null, node, cancellationToken);
        Demand(request, registered is not null && owner!.GetString("uid") == registered.Metadata.Uid, $"node {node} UID mismatch: expected {owner!.GetString("uid")} got {registered?.Metadata.Uid}");
    }

    private static void CheckPod(AdmissionRequest request, string node)
    {
        var (old, isDeletion) = (request.OldObject!, request.Operation == AdmissionOperation.Delete);
        Demand(
            request, old.Spec?.GetString("nodeName") == node, $"node \"{node}\" can only {(isDeletion ? "delete pods" : "update pod status for pods")} with spec.nodeName set to itself");
        if (isDeletion)
        {
            return;
        }

        Demand(request, request.Subresource.Length > 0, $"unexpected operation \"UPDATE\", node \"{node}\" can only create and delete mirror pods");
        Demand(request, request.Subresource == "status", $"unexpected pod subresource \"{request.Subresource}\", only 'status' and 'eviction' are allowed");
        var pod = request.Object!;
        Demand(request, IsSame(pod.Metadata.Labels, old.Metadata.Labels), $"node \"{node}\" cannot update labels through pod status");

        // These decide what the node may read, as the pod's spec does.
        Demand(
            request, pod.Metadata.GetAnnotation(PodStates.MirrorAnnotation) == old.Metadata.GetAnnotation(PodStates.MirrorAnnotation),
            $"node \"{node}\" cannot update the mirror pod annotation");
        Demand(request, IsSame(pod.Status?["resourceClaimStatuses"], old.Status?["resourceClaimStatuses"]), $"node \"{node}\" cannot update resource claim statuses");
        Demand(
            request, IsSame(pod.Status?["extendedResourceClaimStatus"], old.Status?["extendedResourceClaimStatus"]), $"node \"{node}\" cannot update extended resource claim status");
    }

    private static void CheckNode(AdmissionRequest request, string node)
    {
        Demand(request, request.Name == node, $"node \"{node}\" is not allowed to modify node \"{request.Name}\"");
        if (request.Object is not { } obj)
        {
            throw request.Forbidden($"node \"{node}\" is not allowed to delete nodes");
        }

        var old = request.OldObject;
        if (NodeLabels.FindForbidden(obj.Metadata.Labels, old?.Metadata.Labels) is { Count: > 0 } labels)
        {
            throw request.Forbidden(
                old is null ? $"node \"{node}\" is not allowed to set the following labels: {string.Join(", ", labels)}" : $"is not allowed to modify labels: {string.Join(", ", labels)}");
        }

        // Volumes and pods say by this label where they belong: under another's a node would be given what is not its own.
        Demand(
            request,
            obj.Metadata.Labels?.GetString(WellKnownLabels.Hostname) is not { } hostname || hostname == node || hostname == old?.Metadata.Labels?.GetString(WellKnownLabels.Hostname),
            $"node \"{node}\" is not allowed to set the label {WellKnownLabels.Hostname} to anything but its own name");

        // The garbage collector deletes what has an owner that is gone: the node would register again with taints and labels of its choice (CVE-2025-5187).
        Demand(request, IsSame(obj.Metadata.OwnerReferences, old?.Metadata.OwnerReferences), $"node \"{node}\" is not allowed to modify ownerReferences");

        foreach (var name in s_reservedAnnotations)
        {
            Demand(request, obj.Metadata.GetAnnotation(name) == old?.Metadata.GetAnnotation(name), $"node \"{node}\" is not allowed to modify the annotation {name}");
        }

        // Other machines route these ranges to it.
        Demand(
            request, IsSame(obj.Spec?["podCIDR"], old?.Spec?["podCIDR"]) && IsSame(obj.Spec?["podCIDRs"], old?.Spec?["podCIDRs"]), $"node \"{node}\" is not allowed to modify podCIDR");
        Demand(request, obj.Spec?["configSource"] is null || IsSame(obj.Spec["configSource"], old?.Spec?["configSource"]), $"node \"{node}\" is not allowed to set configSource");
        Demand(request, old is null || IsSame(obj.Spec?["taints"], old.Spec?["taints"]), $"node \"{node}\" is not allowed to modify taints");
    }

    /// <summary>
    /// A node makes volumes on itself, for claims that wait for it, and removes those alone. With any other it could draw pods and their data to itself.
    /// </summary>
    private async ValueTask CheckVolumeAsync(AdmissionRequest request, string node, CancellationToken cancellationToken)
    {
        Demand(request, request.Operation != AdmissionOperation.Update && request.Subresource.Length == 0, $"node \"{node}\" can only create and delete volumes");
        var volume = ModelJson.Read<PersistentVolume>((request.Object ?? request.OldObject!).ToUtf8());
        if (request.Operation == AdmissionOperation.Delete)
        {
            Demand(request, LocalVolumes.NodeOf(volume) == node, $"node \"{node}\" can only delete volumes that it provisioned");
            return;
        }

        var reference = volume.Spec?.ClaimRef;
        var found = reference is { Namespace.Length: > 0, Name.Length: > 0 }
            ? await lookup.FindAsync("", "persistentvolumeclaims", reference.Namespace, reference.Name, cancellationToken)
            : null;
        var claim = found is null ? null : ModelJson.Read<PersistentVolumeClaim>(found.ToUtf8());
        Demand(
            request,
            claim is not null && LocalVolumes.IsWantedOn(claim, node) && LocalVolumes.IsMadeFor(volume, claim, node),
            $"node \"{node}\" can only create volumes on itself, for claims that it was selected for");
    }

    private static void CheckClaim(AdmissionRequest request, string node)
    {
        if (request is { Operation: AdmissionOperation.Update, Subresource: "" })
        {
            // It was chosen to make the volume and cannot: somebody else may be chosen.
            var (given, before) = (request.Object!.Clone(), request.OldObject!.Clone());
            var wasSelected = before.Metadata.GetAnnotation(VolumeClaims.SelectedNode) == node;
            foreach (var claim in new[] { given, before })
            {
                claim.Metadata.ResourceVersion = null;
                claim.Metadata.ManagedFields = null;
            }

            before.Root.GetObject("metadata")?.GetObject("annotations")?.Remove(VolumeClaims.SelectedNode);
            Demand(request, wasSelected && ApiDocument.DeepEquals(given, before), $"node \"{node}\" may only remove its selected-node annotation from a PVC, or update its status");
            return;
        }

        Demand(request, request is { Operation: AdmissionOperation.Update, Subresource: "status" }, "may only update PVC status");
        Demand(request, ApiDocument.DeepEquals(Rest(request.Object!), Rest(request.OldObject!)), $"node \"{node}\" is not allowed to update fields other than status.capacity and status.conditions");

        static ApiDocument Rest(ApiDocument claim)
        {
            var rest = claim.Clone();
            rest.Metadata.ResourceVersion = null;
            rest.Metadata.ManagedFields = null;
            var status = rest.Root.GetOrAddObject("status");
            foreach (var field in s_claimStatus)
            {
                status.Remove(field);
            }

            return rest;
        }
    }

    // The two APIs have different names for the field.
    private static bool NamesOtherHost(ApiDocument? occurrence, string node) =>
        new[] { occurrence?.Find("source", "host"), occurrence?.Find("deprecatedSource", "host") }
            .Any(host => host?.AsString() is { Length: > 0 } name && name != node);

    /// <summary>Equal, where nothing and an empty list or object are the same.</summary>
    private static bool IsSame(ApiNode? left, ApiNode? right)
    {
        static ApiNode? Content(ApiNode? node) => node is ApiArray { Count: 0 } or ApiObject { Count: 0 } || node?.AsString() is "" ? null : node;
        return ApiNode.DeepEquals(Content(left), Content(right));
    }

    private static void Demand(AdmissionRequest request, bool holds, string reason)
    {
        if (!holds)
        {
            throw request.Forbidden(reason);
        }
    }
}
