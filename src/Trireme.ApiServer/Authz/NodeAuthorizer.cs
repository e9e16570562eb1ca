using Trireme.Api;
using Trireme.Api.Models.Rbac.V1;
using Trireme.Api.Pods;
using Trireme.Api.Selectors;
using Trireme.Api.Trash;
using Trireme.Api.Volumes;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Authz;

/// <summary>
/// What a node agent may do: read what its own pods need, and write its own node, lease and pods' status. The rest of role <c>system:node</c> is
/// allowed as it stands; admission (NodeRestriction) narrows what a write may say.
/// </summary>
/// <remarks>
/// https://kubernetes.io/docs/reference/access-authn-authz/node/, with the selectors of KEP-4601. What is refused here may still be granted by RBAC: our proxy
/// reads all nodes and pods with its node's identity, by the role <c>system:node-proxier</c>.
/// </remarks>
public sealed class NodeAuthorizer(NodeGraph graph, IReadOnlyList<PolicyRule> nodeRules) : IAuthorizer
{
    /// <summary>An answer that needs no reason.</summary>
    private const string Allowed = "";

    public Authorization Authorize(AuthorizationAttributes attributes)
    {
        if (attributes.User.NodeName is not { } node)
        {
            return Authorization.NoOpinion();
        }

        // The handler shows a node only its own.
        if (!attributes.IsResourceRequest && $"{attributes.Path}/".StartsWith(TrashEntry.VolumesPath + "/", StringComparison.Ordinal))
        {
            return new Authorization(AuthorizationDecision.Allow);
        }

        var refusal = attributes.IsResourceRequest ? Judge(node, attributes) : null;
        if (refusal is null)
        {
            return nodeRules.Any(r => PolicyRuleMatcher.Matches(r, attributes)) ? new Authorization(AuthorizationDecision.Allow) : Authorization.NoOpinion();
        }

        return refusal == Allowed ? new Authorization(AuthorizationDecision.Allow) : Authorization.NoOpinion(refusal);
    }

    public UserRules RulesFor(UserInfo user, string @namespace) => user.NodeName is null
        ? new UserRules([], [])
        : new UserRules(nodeRules, ["node authorizer does not support user rule resolution"]);

    /// <summary><see cref="Allowed"/>, or why not; null for a resource that all nodes may use alike, where the role's rules decide.</summary>
    private string? Judge(string node, AuthorizationAttributes attributes) => (attributes.Group, attributes.Resource, attributes.Subresource) switch
    {
        ("", "secrets", "") when attributes is { Verb: "get" or "list" or "watch", Namespace: "kube-system" }
            && attributes.Name == ReplicatedStorage.NodeSecretPrefix + node => Allowed,
        ("", "secrets" or "configmaps", _) => Referenced(node, attributes, "get", "list", "watch"),
        ("", "persistentvolumeclaims", "status") => Referenced(node, attributes with { Subresource = "" }, "update", "patch"),
        ("", "persistentvolumeclaims" or "persistentvolumes", "") when MakesVolume(node, attributes) => Allowed,
        ("", "persistentvolumeclaims" or "persistentvolumes", _) => Referenced(node, attributes, "get"),
        ("storage.k8s.io", "storageclasses", "") when attributes is { Verb: "get", Name.Length: > 0 } => Allowed,
        ("", "serviceaccounts", "token") => Referenced(node, attributes with { Subresource = "" }, "create"),
        ("", "serviceaccounts", _) => Referenced(node, attributes, "get"),
        ("resource.k8s.io", "resourceclaims", _) => Referenced(node, attributes, "get"),
        ("storage.k8s.io", "volumeattachments", _) => Referenced(node, attributes, "get"),
        ("resource.k8s.io", "resourceslices", _) => Slice(node, attributes),
        ("coordination.k8s.io", "leases", _) => attributes.Namespace == "kube-node-lease"
            ? Own(node, attributes with { Name = FencingLeases.NodeOf(attributes.Name) ?? attributes.Name }, "node lease")
            : "can only access leases in the \"kube-node-lease\" system namespace",
        ("storage.k8s.io", "csinodes", _) => Own(node, attributes, "CSINode"),
        ("certificates.k8s.io", "clustertrustbundles", "") when attributes.Verb is "get" or "list" or "watch" => Allowed,
        ("certificates.k8s.io", "podcertificaterequests", "") => PodCertificateRequest(node, attributes),
        ("", "nodes", _) => Node(node, attributes),
        ("", "pods", _) => Pod(node, attributes),
        _ => null,
    };

    /// <summary>An object that one of the node's pods names.</summary>
    private string Referenced(string node, AuthorizationAttributes attributes, params ReadOnlySpan<string> verbs)
    {
        if (!verbs.Contains(attributes.Verb) || attributes.Subresource.Length > 0)
        {
            return $"can only {string.Join('/', verbs!)} individual resources of this type";
        }

        if (attributes.Name.Length == 0)
        {
            return "No Object name found";
        }

        return graph.IsReferenced(node, new NeededObject(attributes.Resource, attributes.Namespace, attributes.Name))
            ? Allowed
            : $"no relationship found between node '{node}' and this object";
    }

    /// <summary>
    /// What a node does with the claims that it was chosen for: it makes volumes and removes them again, or gives the choice back. Admission looks at what it writes.
    /// </summary>
    private bool MakesVolume(string node, AuthorizationAttributes attributes) => (attributes.Resource, attributes.Verb) switch
    {
        (_, "list" or "watch") => Selects(attributes, LocalVolumes.NodeField, node),
        ("persistentvolumes", "create") => true,
        ("persistentvolumes", "get" or "delete") or ("persistentvolumeclaims", "get" or "patch") =>
            graph.IsMadeOn(node, new NeededObject(attributes.Resource, attributes.Namespace, attributes.Name)),
        _ => false,
    };

    /// <summary>An object that has the node's name. That of a create is in its body: admission looks at it.</summary>
    private static string Own(string node, AuthorizationAttributes attributes, string kind) => attributes switch
    {
        { Subresource.Length: > 0 } or { Verb: not ("get" or "create" or "update" or "patch" or "delete") } => $"can only get, create, update, patch, or delete a {kind}",
        { Verb: "create" } => Allowed,
        _ => attributes.Name == node ? Allowed : $"can only access {kind} with the same name as the requesting node",
    };

    /// <summary>A node is registered by its agent, which admission holds to its own name, and is deleted by others.</summary>
    private static string Node(string node, AuthorizationAttributes attributes) => (attributes.Subresource, attributes.Verb) switch
    {
        ("", "create") => Allowed,
        ("", "get" or "list" or "watch") or ("" or "status", "update" or "patch") when attributes.Name == node => Allowed,
        ("", "get" or "list" or "watch") => $"node '{node}' cannot read {(attributes.Name.Length == 0 ? "all nodes" : $"'{attributes.Name}'")}, only its own Node object",
        _ => $"node '{node}' cannot {attributes.Verb} nodes",
    };

    /// <summary>A write of a pod that the cache does not know yet is let through: admission sees the pod itself, and with it whose it is.</summary>
    private string Pod(string node, AuthorizationAttributes attributes) => (attributes.Subresource, attributes.Verb) switch
    {
        ("", "create") => Allowed,
        ("", "delete") or ("status", "update" or "patch") or ("eviction", "create") => (graph.NodeOf(attributes.Namespace, attributes.Name) ?? node) == node
            ? Allowed
            : $"can only access pods of node '{node}'",
        ("", "list" or "watch") when Selects(attributes, "spec.nodeName", node) => Allowed,
        ("", "list" or "watch") when attributes.Name.Length == 0 => "can only list/watch pods with spec.nodeName field selector",
        ("", "get" or "list" or "watch") => graph.NodeOf(attributes.Namespace, attributes.Name) == node ? Allowed : $"no relationship found between node '{node}' and this object",
        _ => $"node '{node}' cannot {attributes.Verb} pods",
    };

    private string Slice(string node, AuthorizationAttributes attributes) => attributes.Verb switch
    {
        "create" when attributes.Subresource.Length == 0 => Allowed,
        "list" or "watch" or "deletecollection" => Selects(attributes, "spec.nodeName", node) ? Allowed : "can only list/watch/deletecollection resourceslices with nodeName field selector",
        _ => Referenced(node, attributes, "get", "update", "patch", "delete"),
    };

    private string PodCertificateRequest(string node, AuthorizationAttributes attributes) => attributes.Verb switch
    {
        "create" => Allowed,
        "list" or "watch" => Selects(attributes, "spec.nodeName", node) ? Allowed : "can only list/watch podcertificaterequests with nodeName field selector",
        _ => Referenced(node, attributes, "get"),
    };

    /// <summary>Whether a selector leaves only objects of this value, read as the answer's own selection reads it.</summary>
    private static bool Selects(AuthorizationAttributes attributes, string field, string value) =>
        FieldRequirements.TryParse(attributes.FieldSelector, out var selector, out _)
        && selector.Requirements.Any(r => r.IsEqual && r.Field == field && r.Value == value);
}
