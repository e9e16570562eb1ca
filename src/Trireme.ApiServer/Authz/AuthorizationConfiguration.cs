using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Authz;

/// <summary>Kubernetes' file of that kind (KEP-3221): which authorizers are asked, and in which order.</summary>
internal static class AuthorizationConfiguration
{
    public const string Schema = """
        type: object
        required: [authorizers]
        properties:
          authorizers:
            type: array
            minItems: 1
            x-kubernetes-list-type: map
            x-kubernetes-list-map-keys: [name]
            items:
              type: object
              required: [type, name]
              properties:
                type: {type: string, enum: [Node, RBAC, Webhook, AlwaysAllow, AlwaysDeny]}
                name: {type: string, maxLength: 253, pattern: '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'}
                webhook:
                  type: object
                  required: [timeout, subjectAccessReviewVersion, failurePolicy, connectionInfo]
                  properties:
                    timeout: &text {type: string, minLength: 1}
                    authorizedTTL: *text
                    unauthorizedTTL: *text
                    cacheAuthorizedRequests: {type: boolean}
                    cacheUnauthorizedRequests: {type: boolean}
                    subjectAccessReviewVersion: {type: string, enum: [v1, v1beta1]}
                    matchConditionSubjectAccessReviewVersion: {type: string, enum: [v1]}
                    failurePolicy: {type: string, enum: [NoOpinion, Deny]}
                    connectionInfo:
                      type: object
                      required: [type, kubeConfigFile]
                      properties: {type: {type: string, enum: [KubeConfigFile]}, kubeConfigFile: *text}
                    matchConditions: {type: array, maxItems: 64, items: {type: object, required: [expression], properties: {expression: *text}}}
        """;

    /// <summary>The chain that a file of that schema names.</summary>
    /// <param name="file">The file.</param>
    /// <param name="node">What its type Node means.</param>
    /// <param name="rbac">What its type RBAC means.</param>
    /// <param name="webhook">Makes one of its name and its settings.</param>
    /// <exception cref="FormatException">It cannot work.</exception>
    public static UnionAuthorizer Read(ApiObject file, IAuthorizer node, IAuthorizer rbac, Func<string, ApiObject, IAuthorizer> webhook)
    {
        var (chain, types) = (new List<IAuthorizer>(), new HashSet<string>(StringComparer.Ordinal));
        foreach (var entry in file.GetArray("authorizers")!.Objects)
        {
            try
            {
                chain.Add((entry.GetString("type")!, entry.GetObject("webhook")) switch
                {
                    ("Webhook", var settings) => webhook(entry.GetString("name")!, settings ?? throw new FormatException("webhook: Required value: required when type=Webhook")),
                    (_, not null) => throw new FormatException("webhook: Invalid value: \"non-null\": may only be specified when type=Webhook"),
                    (var type, _) when !types.Add(type) => throw new FormatException($"type: Duplicate value: \"{type}\""),
                    ("Node", _) => node,
                    ("RBAC", _) => rbac,
                    ("AlwaysAllow", _) => new Always(new(AuthorizationDecision.Allow)),

                    // As in Kubernetes it refuses nothing that a later one allows.
                    _ => new Always(Authorization.NoOpinion("Everything is forbidden.")),
                });
            }
            catch (FormatException e)
            {
                throw new FormatException($"authorizers[{chain.Count}].{e.Message}", e);
            }
        }

        return new(chain);
    }

    private sealed class Always(Authorization answer) : IAuthorizer
    {
        public Authorization Authorize(AuthorizationAttributes attributes) => answer;

        public UserRules RulesFor(UserInfo user, string @namespace) => new(answer.IsAllowed ? UnionAuthorizer.Everything() : [], []);
    }
}
