using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Expressions;
using Trireme.Api.Patch;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Webhooks;
using Trireme.Primitives;

namespace Trireme.ApiServer.Admission.Configured;

/// <summary>One webhook of a mutating or a validating configuration.</summary>
internal sealed class AdmissionWebhook(ApiObject hook, WebhookClient client, WebhookAlarm alarm)
{
    private static readonly AdmissionEnvironment s_environment = new(hasParameters: false, mutates: false);

    private readonly string? _name = hook.GetString("name");
    private readonly bool _failsOpen = hook.GetString("failurePolicy") == "Ignore";
    private readonly Expression[] _conditions = Expression.Conditions(s_environment, hook);

    public Criteria Criteria { get; } = new(hook);

    public bool IsReinvoked { get; } = hook.GetString("reinvocationPolicy") == "IfNeeded";

    /// <summary>What it is to be shown of a request; null when it is not asked.</summary>
    public async ValueTask<Versioned?> MatchAsync(Review review)
    {
        if (await Criteria.MatchAsync(review) is not { } resource)
        {
            return null;
        }

        var shown = await review.InAsync(resource);
        var matches = new Activation(s_environment, review, shown).Matches(_conditions);
        return matches.IsError && !_failsOpen ? throw new ApiStatusException(ApiStatus.Forbidden(resource.GroupResource, review.Request.Name, matches.Text)) : matches.IsTrue ? shown : null;
    }

    /// <summary>Asks it. The review is not touched once this has returned, so that several can be asked at once.</summary>
    public Task<ApiObject> AskAsync(Review review, Versioned shown)
    {
        var request = review.Describe(shown);
        request.Set("object", shown.Object?.Root ?? (ApiNode)ApiScalar.Null);
        request.Set("oldObject", shown.OldObject?.Root ?? (ApiNode)ApiScalar.Null);
        return client.ReviewAsync(
            ("admission.k8s.io", "AdmissionReview"), hook.GetArray("admissionReviewVersions"), request, TimeSpan.FromSeconds(hook.GetInt32("timeoutSeconds") ?? 10), review.Cancelled);
    }

    /// <summary>Acts on its answer.</summary>
    /// <returns>Its patch; null for none.</returns>
    /// <exception cref="ApiStatusException">It refuses, or has failed and must not.</exception>
    public async Task<ApiNode?> HeedAsync(AdmissionRequest request, Task<ApiObject> asked)
    {
        try
        {
            var response = await asked;
            response.GetArray("warnings")?.Strings.ToList().ForEach(request.Warn);
            response.GetObject("auditAnnotations")?.ToList().ForEach(a => request.Annotate($"{_name}/{a.Key}", a.Value.AsString() ?? ""));
            return response.GetBoolean("allowed") != true ? throw new ApiStatusException(Denial(response.GetObject("status") ?? []))
                : response.GetString("patch") is { Length: > 0 } patch ? ApiNode.Parse(Base64Text.Decode(patch))
                : null;
        }
        catch (Exception e) when (e is WebhookException or FormatException)
        {
            var message = $"failed calling webhook \"{_name}\": {e.Message}";
            alarm.Raise(message);

            // The cluster's own leases never get here (RecoveryWrites). Other programs that elect in these namespaces outlive a dead webhook too.
            return _failsOpen || request is { Operation: AdmissionOperation.Update, Resource: { Group: "coordination.k8s.io", Plural: "leases" }, Namespace: "kube-system" or "kube-node-lease" }
                ? null
                : throw new ApiStatusException(ApiStatus.InternalError(message));
        }
    }

    /// <returns>Whether the object has changed; null when the webhook was not asked.</returns>
    public async ValueTask<bool?> MutateAsync(Review review)
    {
        if (await MatchAsync(review) is not { } shown)
        {
            return null;
        }

        if (await HeedAsync(review.Request, AskAsync(review, shown)) is not { } patch || patch == ApiScalar.Null || patch is ApiArray { Count: 0 })
        {
            return false;
        }

        try
        {
            return shown.Object is null ? throw new ApiDocumentException("attempted to modify the object, which is not supported for this operation")
                : JsonPatch.TryApply(shown.Object.Root.Clone(), patch, out var changed, out var error) ? await review.ReplaceAsync(shown, changed)
                : throw new ApiDocumentException(error.Message);
        }
        catch (ApiDocumentException e)
        {
            throw new ApiStatusException(ApiStatus.InternalError($"admission webhook \"{_name}\": {e.Message}"));
        }
    }

    private ApiStatus Denial(ApiObject status) => new()
    {
        Code = status.GetInt32("code") is >= 400 and < 600 and var code ? code : 400,
        Reason = status.GetString("reason") ?? "",
        Message = $"admission webhook \"{_name}\" denied the request"
            + (new[] { status.GetString("message"), status.GetString("reason") }.FirstOrDefault(text => text is [_, ..]) is { } why ? $": {why}" : " without explanation"),
        Name = status["details"]?["name"]?.AsString(),
        Group = status["details"]?["group"]?.AsString(),
        Kind = status["details"]?["kind"]?.AsString(),
        Causes = [.. (status["details"]?["causes"]?.AsArray()?.Objects ?? []).Select(c => new StatusCause(c.GetString("reason") ?? "", c.GetString("message") ?? "", c.GetString("field") ?? ""))],
    };
}
