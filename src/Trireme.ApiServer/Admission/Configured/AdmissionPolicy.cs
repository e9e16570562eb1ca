using Trireme.Api;
using Trireme.Api.Apply;
using Trireme.Api.Documents;
using Trireme.Api.Expressions;
using Trireme.Api.Patch;
using Trireme.Api.Schema;
using Trireme.Api.Selectors;
using Trireme.ApiServer.Requests;
using Trireme.Cel.Values;

namespace Trireme.ApiServer.Admission.Configured;

/// <summary>A binding of either kind of policy.</summary>
internal sealed class PolicyBinding(ApiDocument binding)
{
    public string? Name { get; } = binding.Metadata.Name;

    public string? Policy { get; } = binding.Spec?.GetString("policyName");

    public Criteria Criteria { get; } = new(binding.Spec?.GetObject("matchResources") ?? [], allWithoutRules: true);

    public ApiObject? Parameters { get; } = binding.Spec?.GetObject("paramRef");

    public string[] Actions { get; } = [.. binding.Spec?.GetArray("validationActions")?.Strings ?? []];
}

/// <summary>A ValidatingAdmissionPolicy (KEP-3488) or a MutatingAdmissionPolicy (KEP-3962), compiled.</summary>
internal sealed class AdmissionPolicy
{
    private const int MaxAnnotationLength = 10 << 10;

    private readonly ApiObject _spec;
    private readonly IServedVersions _versions;
    private readonly AdmissionEnvironment _environment;
    private readonly Expression[] _conditions;
    private readonly (ApiObject Said, Expression Holds, Expression? Message)[] _validations;
    private readonly (string? Key, Expression Value)[] _annotations;
    private readonly Expression[] _mutations;
    private readonly bool _readsNamespace;

    public AdmissionPolicy(ApiDocument policy, IServedVersions versions)
    {
        (Name, _spec, _versions) = (policy.Metadata.Name, policy.Spec ?? [], versions);
        Criteria = new(_spec.GetObject("matchConstraints") ?? []);
        _environment = new(_spec["paramKind"] is not null, mutates: _spec["mutations"] is not null);
        _conditions = Expression.Conditions(_environment, _spec);
        List("variables").ForEach(v => _environment.Declare(v.GetString("name") ?? "", v.GetString("expression") ?? ""));
        _validations = [.. List("validations").Select(v => (v, Expression.Of(_environment, v["expression"]), v["messageExpression"] is { } text ? Expression.Of(_environment, text) : null))];
        _annotations = [.. List("auditAnnotations").Select(a => (a.GetString("key"), Expression.Of(_environment, a["valueExpression"])))];
        _mutations = [.. List("mutations").Select(m => Expression.Of(_environment, (m["jsonPatch"] ?? m["applyConfiguration"])?["expression"]))];
        _readsNamespace = _spec.ToString().Contains("namespaceObject", StringComparison.Ordinal);

        List<ApiObject> List(string name) => [.. _spec.GetArray(name)?.Objects ?? []];
    }

    public string? Name { get; }

    public Criteria Criteria { get; }

    public bool IsReinvoked => _spec.GetString("reinvocationPolicy") == "IfNeeded";

    private bool FailsOpen => _spec.GetString("failurePolicy") == "Ignore";

    /// <summary>Warns and annotates.</summary>
    /// <returns>The first refusal; null for none.</returns>
    public async ValueTask<ApiStatus?> ValidateAsync(Review review, PolicyBinding binding)
    {
        var (request, refusal) = (review.Request, default(ApiStatus));
        var (resource, parameters, trouble) = await MatchAsync(review, binding);
        foreach (var parameter in parameters)
        {
            foreach (var (index, message, reason) in Failures(await ActivateAsync(review, await review.InAsync(resource!), parameter), request))
            {
                refusal ??= binding.Actions.Contains("Deny") ? Refusal(request, binding, message, reason) : null;
                if (binding.Actions.Contains("Warn"))
                {
                    request.Warn($"Validation failed for ValidatingAdmissionPolicy '{Name}' with binding '{binding.Name}': {message}");
                }

                if (binding.Actions.Contains("Audit"))
                {
                    var failure = new ApiObject { ["message"] = message, ["policy"] = Name, ["binding"] = binding.Name, ["expressionIndex"] = index };
                    failure["validationActions"] = ApiArray.OfStrings(binding.Actions);
                    request.Annotate("validation.policy.admission.k8s.io/validation_failure", $"[{failure}]");
                }
            }
        }

        return trouble is null || FailsOpen ? refusal : Refusal(request, binding, trouble, null);
    }

    /// <returns>Whether the object has changed; null when the policy is not about it.</returns>
    public async ValueTask<bool?> MutateAsync(Review review, PolicyBinding binding)
    {
        var (resource, parameters, trouble) = await MatchAsync(review, binding);
        bool? changed = null;
        foreach (var parameter in parameters)
        {
            var matches = (await ActivateAsync(review, await review.InAsync(resource!), parameter)).Matches(_conditions);
            trouble ??= matches.IsError ? matches.Text : null;
            foreach (var mutation in matches.IsTrue ? _mutations : [])
            {
                try
                {
                    var shown = await review.InAsync(resource!);
                    changed = await review.ReplaceAsync(shown, Patched(review, shown, (await ActivateAsync(review, shown, parameter)).Evaluate(mutation))) || changed == true;
                }
                catch (Exception e) when (e is CelException or ApiDocumentException)
                {
                    trouble ??= e.Message;
                }
            }
        }

        return trouble is null || FailsOpen ? changed : throw new ApiStatusException(Refusal(review.Request, binding, trouble, "Forbidden"));
    }

    // A test that fails is how a patch says that it is not meant for this object.
    private static ApiNode Patched(Review review, Versioned shown, Value patch) => patch.Kind switch
    {
        ValueKind.Error => throw new CelException(patch.Text),
        ValueKind.List => JsonPatch.TryApply(shown.Object!.Root.Clone(), DocumentShape.ToNode(patch), out var result, out var error) ? result
            : error.Message.EndsWith("test failed", StringComparison.Ordinal) ? shown.Object.Root.Clone()
            : throw new CelException("JSON Patch: " + error.Message),
        _ => ApplyConfiguration.Merge(shown.Object!.Root, DocumentShape.ToNode(patch), review.IsOfResource ? shown.Resource.Schema.Root : SchemaNode.AnyValue, shown.Resource.IsCustom),
    };

    private IEnumerable<(int Index, string Message, string? Reason)> Failures(Activation activation, AdmissionRequest request)
    {
        var matches = activation.Matches(_conditions);
        if (matches.IsError && !FailsOpen)
        {
            yield return (0, matches.Text, null);
        }

        foreach (var (index, (said, holds, message)) in (matches.IsTrue ? _validations : []).Index())
        {
            if (activation.Evaluate(holds) is { IsTrue: false } result && !(result.IsError && FailsOpen))
            {
                var text = result.IsError ? result.Text : message is null ? null : KubernetesLibrary.MessageOf(activation.Evaluate(message));
                yield return (index, text ?? said.GetString("message")?.Trim() ?? $"failed expression: {holds.Text.Trim()}", result.IsError ? null : said.GetString("reason"));
            }
        }

        foreach (var (key, expression) in matches.IsTrue ? _annotations : [])
        {
            var value = activation.Evaluate(expression);
            if (value.Kind == ValueKind.String && value.Text.Trim() is [_, ..] text)
            {
                request.Annotate($"{Name}/{key}", text[..Math.Min(text.Length, MaxAnnotationLength)]);
            }
            else if (value.IsError && !FailsOpen)
            {
                yield return (0, value.Text, null);
            }
        }
    }

    private async ValueTask<Activation> ActivateAsync(Review review, Versioned shown, ApiDocument? parameter) =>
        new(_environment, review, shown, _readsNamespace ? await review.NamespaceAsync() : null, parameter);

    /// <summary>The policy is evaluated once for each of the parameters, which is not at all where it does not match.</summary>
    private async ValueTask<(ResourceDefinition? Resource, ApiDocument?[] Parameters, string? Trouble)> MatchAsync(Review review, PolicyBinding binding)
    {
        if (await Criteria.MatchAsync(review) is not { } resource || await binding.Criteria.MatchAsync(review) is null)
        {
            return (null, [], null);
        }

        if (_spec.GetObject("paramKind") is not { } named || binding.Parameters is not { } reference)
        {
            return (resource, [null], null);
        }

        var kind = GroupVersionKind.Of(named.GetString("apiVersion") ?? "", named.GetString("kind") ?? "");
        if (_versions.Definitions.FirstOrDefault(d => d.GroupVersionKind == kind && d.Supports("watch")) is not { } holder)
        {
            return (null, [], $"failed to configure policy: failed to find resource referenced by paramKind: '{kind}'");
        }

        var space = reference.GetString("namespace") ?? (holder.Namespaced ? review.Request.Namespace : null);
        if (holder.Namespaced == space is null)
        {
            return (null, [], "failed to configure binding: " + (space is null
                ? "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources"
                : "paramRef.namespace must not be provided for a cluster-scoped `paramKind`"));
        }

        var found = await _versions.ReadAsync(holder, space, reference.GetString("name"), review.Cancelled);
        var selector = LabelRequirements.Of(reference["selector"] ?? new ApiObject());
        ApiDocument?[] parameters = [.. found.Where(p => selector.Matches(p.Metadata.Labels))];
        return (resource, parameters, parameters.Length == 0 && reference.GetString("parameterNotFoundAction") != "Allow"
            ? "failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction"
            : null);
    }

    private ApiStatus Refusal(AdmissionRequest request, PolicyBinding binding, string why, string? reason)
    {
        var message = $"{(_mutations.Length > 0 ? "policy" : "ValidatingAdmissionPolicy")} '{Name}' with binding '{binding.Name}' denied request: {why}";
        var forbidden = ApiStatus.Forbidden(request.Resource.GroupResource, request.Name, message);
        return forbidden with
        {
            Message = _mutations.Length > 0 ? message : forbidden.Message,
            Code = reason switch { "Forbidden" => 403, "RequestEntityTooLarge" => 413, _ => 422 },
            Reason = _mutations.Length > 0 ? "Invalid" : reason ?? "Invalid",
            Causes = [new StatusCause("", message, "")],
        };
    }
}
