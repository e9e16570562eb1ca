using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Audit;

/// <summary>A <c>Policy</c> of audit.k8s.io, which takes the place of <see cref="AuditPolicy"/>: the first rule that matches a request says what is written of it.</summary>
internal sealed class AuditRules(ApiObject policy)
{
    public const string Schema = """
        type: object
        required: [rules]
        properties:
          omitStages: &stages {type: array, items: {type: string, enum: [RequestReceived, ResponseStarted, ResponseComplete, Panic]}}
          omitManagedFields: {type: boolean}
          rules:
            type: array
            minItems: 1
            items:
              type: object
              required: [level]
              properties:
                level: {type: string, enum: [None, Metadata, Request, RequestResponse]}
                users: &texts {type: array, items: {type: string}}
                userGroups: *texts
                verbs: *texts
                namespaces: *texts
                nonResourceURLs: *texts
                resources: {type: array, items: {type: object, properties: {group: {type: string}, resources: *texts, resourceNames: *texts}}}
                omitStages: *stages
                omitManagedFields: {type: boolean}
        """;

    public AuditOrder For(RequestInfo info, UserInfo user) => policy.GetArray("rules")!.Objects.FirstOrDefault(rule => Matches(rule, info, user)) is { } found
        ? new(
            Enum.Parse<AuditLevel>(found.GetString("level")!),
            [.. new[] { policy, found }.SelectMany(owner => owner.GetArray("omitStages")?.Strings ?? [])],
            (found.GetBoolean("omitManagedFields") ?? policy.GetBoolean("omitManagedFields")) == true)
        : new(AuditLevel.None, []);

    private static bool Matches(ApiObject rule, RequestInfo info, UserInfo user) =>
        Admits(rule["users"], user.Name.Equals) && Admits(rule["userGroups"], user.IsIn) && Admits(rule["verbs"], info.Verb.Equals)
        && Admits(rule["namespaces"], name => info.IsResourceRequest && name == info.Namespace)
        && Admits(rule["nonResourceURLs"], path => !info.IsResourceRequest && (path is [.. var stem, '*'] ? info.Path.StartsWith(stem, StringComparison.Ordinal) : path == info.Path))
        && (rule.GetArray("resources") is not { Count: > 0 } groups || (info.IsResourceRequest && groups.Objects.Any(group => Covers(group, info))));

    private static bool Covers(ApiObject group, RequestInfo info) => (group.GetString("group") ?? "") is var name && (name == info.Group || name == "*")
        && Admits(group["resourceNames"], info.Name.Equals)
        && Admits(group["resources"], resource => resource == "*" || resource == $"{info.Resource}/*" || resource == $"*/{info.Subresource}"
            || resource == $"{info.Resource}/{info.Subresource}".TrimEnd('/'));

    private static bool Admits(ApiNode? list, Func<string, bool> fits) => list is not ApiArray { Count: > 0 } items || items.Strings.Any(fits);
}

/// <summary>What is to be written of one request.</summary>
internal readonly record struct AuditOrder(AuditLevel Level, string[] OmittedStages, bool OmitsManagedFields = false);
