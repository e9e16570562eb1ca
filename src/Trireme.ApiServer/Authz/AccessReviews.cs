using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Apply;
using Trireme.Api.Documents;
using Trireme.Api.Models.Authorization.V1;
using Trireme.Api.Schema;
using Trireme.Api.Validation;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Authz;

/// <summary>The reviews of <c>authorization.k8s.io</c>: questions about what somebody may do, which are answered and not stored.</summary>
internal sealed class AccessReviews(IAuthorizer authorizer, TimeProvider time)
{
    /// <summary>Answers a review.</summary>
    public async Task HandleAsync(HttpContext http, RequestInfo info, UserInfo user)
    {
        if (info.Verb != "create")
        {
            throw new ApiStatusException(ApiStatus.MethodNotSupported(new(info.Group, info.Resource), info.Verb));
        }

        var body = await ReadAsync(http, info);
        http.Response.StatusCode = StatusCodes.Status201Created;
        switch (info.Resource)
        {
            case "selfsubjectaccessreviews":
                await AnswerAsync(http, JsonAnswer.Read<SelfSubjectAccessReview>(body), user);
                break;
            case "subjectaccessreviews":
                var review = JsonAnswer.Read<SubjectAccessReview>(body);
                review.Status = await DecideAsync(review.Spec!, http.RequestAborted);
                await JsonAnswer.WriteAsync(http, review);
                break;
            case "localsubjectaccessreviews":
                var local = JsonAnswer.Read<LocalSubjectAccessReview>(body);
                local.Status = await DecideAsync(local.Spec!, http.RequestAborted);
                await JsonAnswer.WriteAsync(http, local);
                break;
            default:
                await AnswerAsync(http, JsonAnswer.Read<SelfSubjectRulesReview>(body), user);
                break;
        }
    }

    private async Task AnswerAsync(HttpContext http, SelfSubjectAccessReview review, UserInfo user)
    {
        review.Status = await DecideAsync(user, review.Spec!.ResourceAttributes, review.Spec.NonResourceAttributes, http.RequestAborted);
        await JsonAnswer.WriteAsync(http, review);
    }

    private Task AnswerAsync(HttpContext http, SelfSubjectRulesReview review, UserInfo user)
    {
        var @namespace = review.Spec?.Namespace;
        if (string.IsNullOrEmpty(@namespace))
        {
            throw new ApiStatusException(ApiStatus.BadRequest("no namespace on request"));
        }

        var (rules, errors) = authorizer.RulesFor(user, @namespace);
        review.Status = new SubjectRulesReviewStatus
        {
            ResourceRules = [.. rules.Where(r => r.Resources is { Count: > 0 }).Select(r => new ResourceRule
            {
                Verbs = r.Verbs,
                ApiGroups = r.ApiGroups,
                Resources = r.Resources,
                ResourceNames = r.ResourceNames,
            })],
            NonResourceRules = [.. rules.Where(r => r.NonResourceURLs is { Count: > 0 }).Select(r => new NonResourceRule { Verbs = r.Verbs, NonResourceURLs = r.NonResourceURLs })],
            Incomplete = errors.Count > 0,
            EvaluationError = errors.Count > 0 ? string.Join(", ", errors) : null,
        };
        return JsonAnswer.WriteAsync(http, review);
    }

    private Task<SubjectAccessReviewStatus> DecideAsync(SubjectAccessReviewSpec spec, CancellationToken cancellationToken)
    {
        var extra = (spec.Extra ?? []).ToDictionary(e => e.Key, e => (IReadOnlyList<string>)(e.Value ?? []), StringComparer.Ordinal);
        var user = new UserInfo(spec.User ?? "", spec.Uid ?? "", spec.Groups ?? [], extra);
        return DecideAsync(user, spec.ResourceAttributes, spec.NonResourceAttributes, cancellationToken);
    }

    private async Task<SubjectAccessReviewStatus> DecideAsync(UserInfo user, ResourceAttributes? resource, NonResourceAttributes? path, CancellationToken cancellationToken)
    {
        var attributes = resource is not null
            ? new AuthorizationAttributes
            {
                User = user,
                Verb = resource.Verb ?? "",
                IsResourceRequest = true,
                Namespace = resource.Namespace ?? "",
                Group = resource.Group ?? "",
                Version = resource.Version ?? "",
                Resource = resource.Resource ?? "",
                Subresource = resource.Subresource ?? "",
                Name = resource.Name ?? "",
                LabelSelector = AccessReviewSpec.TextOf(resource.LabelSelector),
                FieldSelector = AccessReviewSpec.TextOf(resource.FieldSelector),
            }
            : new AuthorizationAttributes { User = user, Verb = path!.Verb ?? "", Path = path.Path ?? "" };
        var answer = await authorizer.AuthorizeAsync(attributes, cancellationToken);
        return new SubjectAccessReviewStatus
        {
            Allowed = answer.IsAllowed,
            Denied = answer.Decision == AuthorizationDecision.Deny,
            Reason = answer.Reason.Length > 0 ? answer.Reason : null,
            EvaluationError = answer.Error,
        };
    }

    /// <summary>A review is decoded and validated as objects are, though never stored.</summary>
    private async Task<byte[]> ReadAsync(HttpContext http, RequestInfo info)
    {
        var definition = BuiltInResources.Find(info.Group, info.Version, info.Resource)!;
        if (!ApiDocument.TryParse(await JsonAnswer.ReadBodyAsync(http), out var review, out var problem))
        {
            throw new ApiStatusException(ApiStatus.BadRequest($"the object provided is unrecognized: {problem}"));
        }

        var (findings, warnings) = (ObjectDecoder.Decode(review, definition), new Warnings(http));
        if (findings.Error is { } error)
        {
            throw new ApiStatusException(ApiStatus.CannotDecode(definition.GroupVersionKind, error));
        }

        findings.UnknownFields.ToList().ForEach(field => warnings.Add($"unknown field \"{field}\""));
        review.Metadata.Namespace = definition.Namespaced ? info.Namespace : null;

        // Everybody may send a review: the owners that he makes up are not worked through.
        review.Root.GetObject("metadata")?.Remove("managedFields");
        ServerSideApply.TrackCreate(review, definition, FieldManagers.Of(http), time.GetUtcNow());
        return ObjectValidator.ValidateReview(review, definition) is [_, ..] errors ? throw new ApiStatusException(ApiStatus.Invalid(new(info.Group, ""), "", errors)) : review.ToUtf8();
    }
}
