using Trireme.Api.Documents;
using Trireme.Api.Pods;

namespace Trireme.ApiServer.Admission;

/// <summary>A node requests certificates only for its own pods. Signers trust the identities in a request.</summary>
internal static class PodCertificateRestriction
{
    public static async ValueTask CheckAsync(
        AdmissionRequest request,
        string node,
        ResourceLookup lookup,
        CancellationToken cancellationToken
    )
    {
        if (request is not { Operation: AdmissionOperation.Create, Object.Spec: { } spec })
        {
            throw request.Forbidden("nodes can only create PodCertificateRequests");
        }

        Require(spec.GetString("nodeName") == node, $"spec.nodeName is not the requesting node \"{node}\"");
        await FindAsync("node", "nodes", null);
        var pod = await FindAsync("pod", "pods", request.Namespace);
        Require(pod.Spec?.GetString("nodeName") == node, $"the pod is not running on node \"{node}\"");
        Require(pod.Metadata.GetAnnotation(PodStates.MirrorAnnotation) is null, "the pod is a mirror pod");
        Require(
            pod.Spec?.GetString("serviceAccountName") == spec.GetString("serviceAccountName"),
            "spec.serviceAccountName differs from the pod's"
        );
        await FindAsync("serviceAccount", "serviceaccounts", request.Namespace);

        async Task<ApiDocument> FindAsync(string subject, string resource, string? @namespace)
        {
            var (name, uid) = (spec.GetString(subject + "Name") ?? "", spec.GetString(subject + "UID"));
            var found = await lookup.FindAsync("", resource, @namespace, name, cancellationToken);
            return found is not null && found.Metadata.Uid == uid
                ? found
                : throw request.Forbidden($"{subject} \"{name}\" with UID \"{uid}\" does not exist");
        }

        void Require(bool holds, string reason)
        {
            if (!holds)
            {
                throw request.Forbidden(reason);
            }
        }
    }
}
