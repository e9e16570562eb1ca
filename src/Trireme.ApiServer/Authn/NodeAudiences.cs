using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Pods;
using Trireme.Api.Schema;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Authn;

/// <summary>For whom a node may ask tokens in a pod's name: for whom the pod itself asks, in its volumes or by a driver of them.</summary>
/// <remarks>Else a node that was taken over would pass for its pods at every service that trusts the cluster's tokens. KEP-4935, ServiceAccountNodeAudienceRestriction.</remarks>
internal sealed class NodeAudiences(IResourceReader reader)
{
    /// <summary>Checks the audiences that a node asks for; none means the API server.</summary>
    /// <exception cref="ApiStatusException">403: the pod asks for no such token, and no role lets the node <c>request-serviceaccounts-token-audience</c>.</exception>
    public async ValueTask DemandAsync(HttpContext http, RequestInfo info, UserInfo user, string pod, IReadOnlyList<string> audiences)
    {
        if (audiences.Count > 1)
        {
            throw Forbidden(info, "node may only request 0 or 1 audiences");
        }

        var audience = audiences.Count == 0 ? "" : audiences[0];
        if (Find("", "pods", info.Namespace, pod) is { } found && Asks(found, audience))
        {
            return;
        }

        var question = new AuthorizationAttributes
        {
            User = user,
            Verb = "request-serviceaccounts-token-audience",
            IsResourceRequest = true,
            Namespace = info.Namespace,
            Version = "v1",
            Resource = audience,
            Name = info.Name,
        };
        if (!(await RequestContext.Of(http).Authorizer.AuthorizeAsync(question, http.RequestAborted)).IsAllowed)
        {
            throw Forbidden(info, $"audience \"{audience}\" not found in pod spec volume, {user.Name} is not authorized to request tokens for this audience");
        }
    }

    private bool Asks(ApiDocument pod, string audience)
    {
        foreach (var volume in pod.Spec?.GetArray("volumes")?.Objects ?? [])
        {
            var isMounted = (volume.GetObject("projected")?.GetArray("sources")?.Objects ?? [])
                .Any(s => s.GetObject("serviceAccountToken") is { } token && (token.GetString("audience") ?? "") == audience);
            if (isMounted || (DriverOf(pod, volume) is { } driver && (driver.Spec?.GetArray("tokenRequests")?.Objects ?? []).Any(r => (r.GetString("audience") ?? "") == audience)))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The CSIDriver that mounts a volume: named by the volume itself, or by the persistent one behind its claim.</summary>
    private ApiDocument? DriverOf(ApiDocument pod, ApiObject volume)
    {
        var name = PodReferences.ClaimOf(pod, volume) is not { } claim
            ? volume.GetObject("csi")?.GetString("driver")
            : Find("", "persistentvolumes", null, Find("", "persistentvolumeclaims", pod.Metadata.Namespace, claim)?.Spec?.GetString("volumeName"))
                ?.Spec?.GetObject("csi")?.GetString("driver");
        return Find("storage.k8s.io", "csidrivers", null, name);
    }

    private ApiDocument? Find(string group, string resource, string? @namespace, string? name) =>
        !string.IsNullOrEmpty(name) && reader.Get(group, resource, @namespace, name) is { } cached ? ApiDocument.Parse(cached.Json.Span) : null;

    private static ApiStatusException Forbidden(RequestInfo info, string reason) =>
        new(ApiStatus.Forbidden(new GroupResource("", "serviceaccounts"), info.Name, reason));
}
