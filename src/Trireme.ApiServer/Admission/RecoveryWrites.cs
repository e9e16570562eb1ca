using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Admission;

/// <summary>
/// The writes that a cold start needs. Webhooks, admission policies and quotas do not see them, because a webhook
/// cannot come back before they succeed. Authorization and all other admission plugins still apply.
/// </summary>
/// <remarks>
/// A write qualifies by its author and its content together. Whatever a controller writes from a tenant's template
/// (pods, claims, bindings, mirrored EndpointSlices) does not qualify.
/// </remarks>
internal static class RecoveryWrites
{
    private const string SliceManager = "endpointslice.kubernetes.io/managed-by";

    private static readonly string[] s_nodeAnnotations =
    [
        "trireme.dev/",
        "network.trireme.io/",
        "csi.volume.kubernetes.io/nodeid",
    ];

    public static bool Include(AdmissionRequest request)
    {
        var user = request.User;
        if (request.IsImpersonated || request.Operation == AdmissionOperation.Connect)
        {
            return false;
        }

        if (ReferenceEquals(user, UserInfo.ApiServer) || IsFromSupervisor(request))
        {
            return true;
        }

        if (request.Resource is { Group: "coordination.k8s.io", Plural: "leases" })
        {
            return IsSystemLease(request);
        }

        return user.Name switch
        {
            ClusterIdentities.ControllerManager => IsNeededByControllers(request),
            ClusterIdentities.Ingress => IsNeededByIngress(request),
            _ => user.NodeName is not null && IsNeededByNode(request),
        };
    }

    // Supervisors share the administrator's certificate. The user agent proves nothing and need not: this group may
    // delete any webhook. It only keeps admission in force for a person who uses that certificate with kubectl.
    private static bool IsFromSupervisor(AdmissionRequest request) =>
        request.User.IsIn(ClusterIdentities.Administrators)
        && request.UserAgent.Split('/')[0] switch
        {
            "trireme-cluster" => request.Namespace is null or "kube-system" or "kube-public" or "kube-node-lease",
            "trireme-storage-agent" => request.Namespace is "kube-system",
            _ => false,
        };

    private static bool IsSystemLease(AdmissionRequest request)
    {
        var user = request.User;
        var isComponent =
            user.Name
            is ClusterIdentities.ControllerManager
                or ClusterIdentities.Scheduler
                or ClusterIdentities.Ingress
                or ClusterIdentities.Proxy;
        var isMachine = user.NodeName is not null || user.IsIn(ClusterIdentities.Supervisors);

        // Add-ons such as storage drivers elect their leaders here too.
        var isAddOn = user.IsIn(UserInfo.AllServiceAccounts + ":kube-system");
        return request.Namespace is "kube-system" or "kube-node-lease"
            && request.Operation != AdmissionOperation.Delete
            && (isComponent || isMachine || isAddOn);
    }

    private static bool IsNeededByControllers(AdmissionRequest request)
    {
        var isCreateOrUpdate = request.Operation != AdmissionOperation.Delete;
        var obj = request.Object ?? request.OldObject;
        return (request.Resource.Group, request.Resource.Plural, request.Subresource) switch
        {
            ("", "nodes" or "pods" or "services", "status") => true,
            ("", "nodes" or "endpoints", "") => isCreateOrUpdate,
            ("", "pods", "") => CompletesDeletion(request),
            ("", "configmaps", "") => isCreateOrUpdate
                && request is { Name: "kube-root-ca.crt" } or { Namespace: "kube-system", Name: OutageReport.Name },
            ("discovery.k8s.io", "endpointslices", "") => obj?.Metadata.GetLabel(SliceManager)
                == "endpointslice-controller.k8s.io",
            ("certificates.k8s.io", "certificatesigningrequests", "approval" or "status") => obj?.Spec?.GetString(
                    "username"
                )
                ?.StartsWith(WellKnownUsers.NodePrefix, StringComparison.Ordinal) == true,
            _ => false,
        };
    }

    private static bool IsNeededByIngress(AdmissionRequest request) =>
        request
            is { Namespace: "kube-system" }
                or { Subresource: "status" }
                or { Resource: { Group: "discovery.k8s.io", Plural: "endpointslices" } };

    private static bool IsNeededByNode(AdmissionRequest request) =>
        (request.Resource.Group, request.Resource.Plural, request.Subresource) switch
        {
            ("", "nodes" or "pods", "status") or ("", "nodes", "") => OnlyReportsState(request),
            ("", "pods", "") => CompletesDeletion(request),
            ("storage.k8s.io", "csinodes", "") => true,
            ("certificates.k8s.io", "certificatesigningrequests", "") => true,
            _ => false,
        };

    // The request that began the deletion went through admission.
    private static bool CompletesDeletion(AdmissionRequest request) =>
        request is { Operation: AdmissionOperation.Delete, OldObject.Metadata.IsTerminating: true };

    // Labels attract pods, so a policy that limits what a node says of itself must keep working.
    private static bool OnlyReportsState(AdmissionRequest request) =>
        request is { Object: { } obj, OldObject: { } old }
        && ApiNode.DeepEquals(obj.Spec, old.Spec)
        && ApiNode.DeepEquals(GuardedMetadata(obj), GuardedMetadata(old));

    private static ApiArray GuardedMetadata(ApiDocument obj)
    {
        var metadata = obj.Metadata;
        var annotations = metadata.Annotations?.Clone() ?? [];
        annotations.RemoveAll(key =>
            obj.Kind == "Node" && s_nodeAnnotations.Any(own => key.StartsWith(own, StringComparison.Ordinal))
        );
        return
        [
            annotations,
            metadata.Labels ?? [],
            metadata.OwnerReferences ?? [],
            ApiArray.OfStrings(metadata.Finalizers),
        ];
    }
}
