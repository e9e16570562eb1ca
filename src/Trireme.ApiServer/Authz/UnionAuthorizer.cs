using Trireme.Api.Models.Rbac.V1;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Authz;

/// <summary>Asks authorizers in order until one has an opinion; members of <c>system:masters</c> may do everything without asking.</summary>
public sealed class UnionAuthorizer(IReadOnlyList<IAuthorizer> authorizers) : IAuthorizer
{
    public Authorization Authorize(AuthorizationAttributes attributes)
    {
        var answer = Privilege(attributes.User);
        for (var i = 0; i < authorizers.Count && answer.Decision == AuthorizationDecision.NoOpinion; i++)
        {
            answer = Then(answer, authorizers[i].Authorize(attributes));
        }

        return answer;
    }

    /// <inheritdoc/>
    public async ValueTask<Authorization> AuthorizeAsync(AuthorizationAttributes attributes, CancellationToken cancellationToken)
    {
        var answer = Privilege(attributes.User);
        for (var i = 0; i < authorizers.Count && answer.Decision == AuthorizationDecision.NoOpinion; i++)
        {
            answer = Then(answer, await authorizers[i].AuthorizeAsync(attributes, cancellationToken));
        }

        return answer;
    }

    public UserRules RulesFor(UserInfo user, string @namespace)
    {
        var all = authorizers.Select(a => a.RulesFor(user, @namespace)).ToList();
        return new UserRules([.. user.IsIn(UserInfo.SystemMasters) ? Everything() : [], .. all.SelectMany(r => r.Rules)], [.. all.SelectMany(r => r.Errors)]);
    }

    internal static List<PolicyRule> Everything() => [new() { Verbs = ["*"], ApiGroups = ["*"], Resources = ["*"] }, new() { Verbs = ["*"], NonResourceURLs = ["*"] }];

    private static Authorization Privilege(UserInfo user) => new(user.IsIn(UserInfo.SystemMasters) ? AuthorizationDecision.Allow : AuthorizationDecision.NoOpinion);

    private static Authorization Then(Authorization before, Authorization next) => next.Decision != AuthorizationDecision.NoOpinion ? next : next with
    {
        Reason = before.Reason.Length == 0 ? next.Reason : next.Reason.Length == 0 ? before.Reason : $"{before.Reason}, {next.Reason}",
        Error = before.Error ?? next.Error,
    };
}
