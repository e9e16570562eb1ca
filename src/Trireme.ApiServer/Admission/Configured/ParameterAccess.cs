using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Api.Validation;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission.Configured;

/// <summary>A policy can print its parameters in a message: whoever names them must be allowed to read them (KEP-3488).</summary>
internal sealed class ParameterAccess(ResourceLookup lookup, IServedVersions versions) : IAdmissionPlugin
{
    public string Name => "PolicyParameterAccess";

    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request is not { Resource.Group: ConfiguredAdmission.Group, Object.Spec: { } spec } || request.User.IsIn(UserInfo.SystemMasters))
        {
            return;
        }

        if (spec["paramKind"] is { } kind && IsNew("paramKind") && !await MayAsync(request, "get", kind, "*", "*", cancellationToken))
        {
            throw Refusal("paramKind", $"must have \"get\" permission on all objects of the referenced paramKind (kind={kind["kind"]?.AsString()}, apiVersion={kind["apiVersion"]?.AsString()})");
        }

        if (spec.GetObject("paramRef") is { } reference && (IsNew("paramRef") || IsNew("policyName")))
        {
            var policies = request.Resource.Plural.Replace("policybindings", "policies", StringComparison.Ordinal);
            var policy = await lookup.FindAsync(ConfiguredAdmission.Group, policies, null, spec.GetString("policyName") ?? "", cancellationToken);
            var name = reference.GetString("name") ?? "";
            var verb = name.Length > 0 ? "get" : "list";
            if (!await MayAsync(request, verb, policy?.Spec?["paramKind"], reference.GetString("namespace") ?? "", name, cancellationToken))
            {
                throw Refusal("paramRef", $"does not have \"{verb}\" permission " + (policy is null ? "for all groups, versions and resources" : "on the object referenced by paramRef"));
            }
        }

        bool IsNew(string field) => !ApiNode.DeepEquals(spec[field], request.OldObject?.Spec?[field]);

        ApiStatusException Refusal(string field, string why) =>
            new(ApiStatus.Invalid(request.Resource.GroupKind, request.Name, [FieldError.Forbidden(FieldPath.Of("spec", field), $"user {request.User.Name} {why}")]));
    }

    // What is not known yet may become anything.
    private async ValueTask<bool> MayAsync(AdmissionRequest request, string verb, ApiNode? paramKind, string @namespace, string name, CancellationToken cancellationToken)
    {
        var kind = GroupVersionKind.Of(paramKind?["apiVersion"]?.AsString() ?? "*/*", paramKind?["kind"]?.AsString() ?? "");
        var question = new AuthorizationAttributes
        {
            User = request.User,
            Verb = verb,
            IsResourceRequest = true,
            Group = kind.Group,
            Version = kind.Version,
            Resource = versions.Definitions.FirstOrDefault(d => d.GroupVersionKind == kind)?.Plural ?? "*",
            Namespace = @namespace,
            Name = name,
        };
        return request.Authorizer is null || (await request.Authorizer.AuthorizeAsync(question, cancellationToken)).IsAllowed;
    }
}
