using Trireme.Api;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Audit;

/// <summary>How much is written about a request.</summary>
public enum AuditLevel
{
    None,
    Metadata,

    /// <summary>Also what the request brought.</summary>
    Request,

    /// <summary>Also what it was answered.</summary>
    RequestResponse,
}

/// <summary>
/// What is audited: every request for a resource but what machines do all day and nobody asks about: events, leases, and what the cluster's own components
/// read, secrets excepted.
/// </summary>
public static class AuditPolicy
{
    public static AuditLevel LevelOf(RequestInfo info, UserInfo user)
    {
        if (!info.IsResourceRequest)
        {
            return AuditLevel.None;
        }

        if (info is { Verb: "get" or "list" or "watch", Resource: not "secrets" }
            && (user.Name.StartsWith(WellKnownUsers.NodePrefix, StringComparison.Ordinal) || user.Name.StartsWith("system:kube-", StringComparison.Ordinal)))
        {
            return AuditLevel.None;
        }

        return (info.Group, info.Resource) is ("", "events") or ("events.k8s.io", "events") or ("coordination.k8s.io", "leases") ? AuditLevel.None : AuditLevel.Metadata;
    }
}
