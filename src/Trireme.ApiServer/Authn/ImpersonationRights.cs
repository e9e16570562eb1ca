using System.Text.RegularExpressions;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Authn;

/// <summary>Whether one user may make one request as another.</summary>
/// <remarks>
/// Constrained (KEP-5284) it takes two rights of one mode: <c>impersonate:MODE</c> on each part of the identity, and <c>impersonate-on:MODE:VERB</c> on what the
/// request is about. The verb <c>impersonate</c> on each part is enough for any request. Nothing is remembered: a right that is withdrawn is gone at once.
/// </remarks>
internal sealed partial class ImpersonationRights(IAuthorizer authorizer, UserInfo real, UserInfo wanted, CancellationToken cancellationToken)
{
    private const string AuthenticationGroup = "authentication.k8s.io";
    private const string AssociatedNode = "associated-node";
    private const string ArbitraryNode = "arbitrary-node";

    /// <summary>From so many groups or extras on, one question for all of them is tried first: each may be a call of a webhook.</summary>
    private const int Many = 4;

    // Groups about which no authorization webhook is asked.
    private static readonly string[] s_beyondWebhooks = [UserInfo.SystemMasters, ClusterIdentities.Administrators, ClusterIdentities.Supervisors];

    private string? Node => wanted.Name.StartsWith(UserInfo.NodeUserPrefix, StringComparison.Ordinal) ? wanted.Name[UserInfo.NodeUserPrefix.Length..] : null;

    /// <returns>As whom the request goes on, and the verb that allowed it if that was a constrained one.</returns>
    /// <exception cref="ApiStatusException">403: no; 500: an authorizer failed.</exception>
    public async Task<(UserInfo User, string? Constraint)> DemandAsync(RequestInfo info)
    {
        // Strangers are nobody else, whatever a webhook would say: it is not troubled with them.
        if (real.IsIn(UserInfo.AllUnauthenticated))
        {
            throw ForbiddenStatus.Create(new AuthorizationAttributes { User = real, Verb = "impersonate", IsResourceRequest = true, Resource = "users", Name = wanted.Name }, "");
        }

        ApiStatusException? nearest = null;
        List<(string Mode, ApiStatusException Refusal)> wrongRequest = [];
        foreach (var mode in Modes())
        {
            if (await RefusalAsync(AuthorizationAttributes.Of(info, Asker(mode)) with { Verb = $"impersonate-on:{mode}:{info.Verb}" }) is { } refusal)
            {
                wrongRequest.Add((mode, refusal));
            }
            else if (await IdentityRefusalAsync(mode) is { } wrongIdentity)
            {
                nearest ??= wrongIdentity;
            }
            else
            {
                return (WithImpliedGroups(Node is null ? wanted : wanted with { Groups = [UserInfo.NodesGroup] }), "impersonate:" + mode);
            }
        }

        if (await IdentityRefusalAsync(null) is not { } unconstrained)
        {
            return (WithImpliedGroups(wanted), null);
        }

        // Who has one half of a constrained right is told of the other half, everybody else of the verb that all know.
        foreach (var (mode, refusal) in wrongRequest)
        {
            nearest ??= await IdentityRefusalAsync(mode) is null ? refusal : null;
        }

        throw nearest ?? unconstrained;
    }

    /// <summary>Nodes and service accounts have the groups that they have: with more than the name, only the unconstrained verb is left.</summary>
    private string[] Modes()
    {
        var isBare = wanted is { Uid: "", Groups.Count: 0, Extra.Count: 0 };
        if (Node is not { } node)
        {
            return !ServiceAccountName.TryParse(wanted.Name, out _) ? ["user-info"] : isBare ? ["serviceaccount"] : [];
        }

        var runsThere = ServiceAccountName.TryParse(real.Name, out _) && real.Extra.GetValueOrDefault(ServiceAccountTokenAuthenticator.NodeNameKey) is [var own] && own == node;
        return !isBare || node.Length == 0 ? [] : runsThere ? [AssociatedNode, ArbitraryNode] : [ArbitraryNode];
    }

    /// <summary>The right to be one's own node is the same on every node: authorizers learn which extras there are, not what they say.</summary>
    private UserInfo Asker(string? mode) => mode != AssociatedNode ? real : real with
    {
        Extra = new Dictionary<string, IReadOnlyList<string>> { ["authentication.kubernetes.io/associated-node-keys"] = [.. real.Extra.Keys.Order(StringComparer.Ordinal)] },
    };

    /// <summary>The first part of the identity that is refused in a mode, which is null for the unconstrained verb.</summary>
    private async Task<ApiStatusException?> IdentityRefusalAsync(string? mode)
    {
        var isConstrained = mode is not null;
        var part = new AuthorizationAttributes
        {
            User = Asker(mode),
            Verb = isConstrained ? "impersonate:" + mode : "impersonate",
            IsResourceRequest = true,
            Group = isConstrained ? AuthenticationGroup : "",
            Version = "v1",
        };
        var (groups, extras) = (part with { Resource = "groups" }, part with { Group = AuthenticationGroup, Resource = "userextras" });
        var user = mode is AssociatedNode or ArbitraryNode ? part with { Resource = "nodes", Name = mode == AssociatedNode ? "*" : Node! }
            : ServiceAccountName.TryParse(wanted.Name, out var account) ? part with { Resource = "serviceaccounts", Namespace = account.Namespace, Name = account.Name }
            : part with { Resource = "users", Name = wanted.Name };
        return await RefusalAsync(user)
            ?? (wanted.Uid.Length > 0 ? await RefusalAsync(part with { Group = AuthenticationGroup, Resource = "uids", Name = wanted.Uid }) : null)
            ?? (isConstrained ? NeverConstrained(groups, extras) : null)
            ?? await RefusalAsync([.. wanted.Groups.Select(group => groups with { Name = group })], isConstrained ? groups with { Name = "*" } : null)
            ?? await RefusalAsync(
                [.. wanted.Extra.SelectMany(e => e.Value.Select(value => extras with { Subresource = e.Key, Name = value }))],
                isConstrained ? extras with { Subresource = "*", Name = "*" } : null);
    }

    private ApiStatusException? NeverConstrained(AuthorizationAttributes groups, AuthorizationAttributes extras) =>
        Array.Find(s_beyondWebhooks, wanted.IsIn) is { } group ? ForbiddenStatus.Create(groups with { Name = group }, $"impersonating the {group} group is not allowed")
        : wanted.Extra.Keys.FirstOrDefault(key => !DomainPrefixedPath().IsMatch(key)) is { } wrong
            ? ForbiddenStatus.Create(extras, $"impersonating an invalid key in extra is not allowed: \"{wrong}\" must be a domain-prefixed path (such as \"acme.io/foo\")")
        : wanted.Extra.Values.Any(values => values.Contains("")) ? ForbiddenStatus.Create(extras, "impersonating the empty string value in extra is not allowed")
        : null;

    private async Task<ApiStatusException?> RefusalAsync(List<AuthorizationAttributes> each, AuthorizationAttributes? all)
    {
        if (each.Count >= Many && all is not null && await RefusalAsync(all) is null)
        {
            return null;
        }

        foreach (var question in each)
        {
            if (await RefusalAsync(question) is { } refusal)
            {
                return refusal;
            }
        }

        return null;
    }

    private async Task<ApiStatusException?> RefusalAsync(AuthorizationAttributes question) =>
        await authorizer.AuthorizeAsync(question, cancellationToken) is { IsAllowed: false } answer ? ForbiddenStatus.Create(question, answer) : null;

    private static UserInfo WithImpliedGroups(UserInfo user)
    {
        List<string> groups = user.Groups.Count == 0 && ServiceAccountName.TryParse(user.Name, out var account) ? [.. account.Groups] : [.. user.Groups];
        var implied = user.Name == UserInfo.Anonymous ? UserInfo.AllUnauthenticated : UserInfo.AllAuthenticated;
        if (!groups.Contains(implied) && !groups.Contains(UserInfo.AllUnauthenticated))
        {
            groups.Add(implied);
        }

        return user with { Groups = groups };
    }

    [GeneratedRegex(@"^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/[-a-z0-9/._~%!$&'()*+,;=:]+\z")]
    private static partial Regex DomainPrefixedPath();
}
