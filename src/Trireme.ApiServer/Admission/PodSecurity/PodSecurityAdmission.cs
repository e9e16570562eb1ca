using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Pods;
using Trireme.Api.Validation;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission.PodSecurity;

/// <summary>
/// Pods keep to the level that their namespace's label <c>pod-security.kubernetes.io/enforce</c> names; <c>/warn</c> tells their authors, <c>/audit</c> the audit log.
/// Without a label the cluster's default applies. Workloads are never refused, since only their pods do harm, but their authors are warned of what will be.
/// </summary>
/// <remarks>https://kubernetes.io/docs/concepts/security/pod-security-admission/</remarks>
internal sealed class PodSecurityAdmission(ResourceLookup lookup, IResourceReader reader, PodSecurityDefaults defaults) : IAdmissionPlugin
{
    private const string Prefix = PodSecurityLevel.Prefix;
    private const int PodsChecked = 3000;

    /// <inheritdoc/>
    public string Name => "PodSecurity";

    /// <inheritdoc/>
    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request.Object is not { } obj || request.Operation == AdmissionOperation.Delete)
        {
            return;
        }

        if (request.IsCore("namespaces"))
        {
            CheckLabels(request, obj);
            WarnOfExistingPods(request, obj);
            return;
        }

        var isPod = request.Resource is { Group: "", Plural: "pods" };
        if (!MayChangeChecks(request, isPod) || request.Namespace is not { } @namespace || TemplateOf(request, obj) is not { } template
            || await lookup.FindSharedAsync("", "namespaces", null, @namespace, cancellationToken) is not { } found)
        {
            return;
        }

        var enforce = PodSecurityLevel.Of(found, "enforce", defaults);
        if (isPod)
        {
            request.Annotate(Prefix + "enforce-policy", enforce.ToString());
        }

        if (PodSecurityLevel.Of(found, "audit", defaults).Violation(template) is { } audited)
        {
            request.Annotate(Prefix + "audit-violations", "would violate " + audited);
        }

        var enforced = enforce.Violation(template);
        if (isPod && enforced is not null)
        {
            throw request.Forbidden("violates " + enforced);
        }

        if ((PodSecurityLevel.Of(found, "warn", defaults).Violation(template) ?? enforced) is { } warning)
        {
            request.Warn("would violate " + warning);
        }
    }

    /// <summary>What a pod's later updates may still change is nothing that the checks look at, but for new ephemeral containers.</summary>
    private static bool MayChangeChecks(AdmissionRequest request, bool isPod) => isPod
        ? request is { Operation: AdmissionOperation.Create, Subresource: "" } or { Operation: AdmissionOperation.Update, Subresource: "ephemeralcontainers" }
        : request.Subresource.Length == 0 && !request.Resource.IsCustom;

    /// <summary>The pod that the object is or makes: an object with metadata and spec.</summary>
    private static ApiObject? TemplateOf(AdmissionRequest request, ApiDocument obj) => (request.Resource.Group, request.Resource.Plural) switch
    {
        ("", "pods") => obj.Root,
        ("", "podtemplates") => obj["template"]?.AsObject(),
        ("", "replicationcontrollers") or ("apps", "deployments" or "replicasets" or "statefulsets" or "daemonsets") or ("batch", "jobs") => obj.Spec?.GetObject("template"),
        ("batch", "cronjobs") => obj.Find("spec", "jobTemplate", "spec", "template")?.AsObject(),
        _ => null,
    };

    /// <summary>A new level ends no pod, but none of these would be made again. With a dry run people learn that beforehand.</summary>
    private void WarnOfExistingPods(AdmissionRequest request, ApiDocument obj)
    {
        var (level, former) = (PodSecurityLevel.Of(obj, "enforce", defaults), PodSecurityLevel.Of(request.OldObject, "enforce", defaults));
        if (request.OldObject is null || level == former || level.Name == "privileged" || (former.Name == "restricted" && former.Version == level.Version))
        {
            return;
        }

        var pods = reader.List("", "pods", request.Name);
        if (pods.Count > PodsChecked)
        {
            request.Warn($"new PodSecurity enforce level only checked against the first {PodsChecked} of {pods.Count} existing pods");
        }

        var alike = pods.Take(PodsChecked)
            .GroupBy(pod => string.Join(", ", level.Findings(ApiDocument.Parse(pod.Json.Span).Root).Select(finding => finding.Split(" (")[0]).Distinct()), pod => pod.Name)
            .Where(group => group.Key.Length > 0)
            .Select(group => $"{group.First()}{(group.Count() - 1) switch { 0 => "", 1 => " (and 1 other pod)", var others => $" (and {others} other pods)" }}: {group.Key}")
            .ToList();
        if (alike.Count > 0)
        {
            request.Warn($"existing pods in namespace \"{request.Name}\" violate the new PodSecurity enforce level \"{level}\"");
            alike.ForEach(request.Warn);
        }
    }

    private static void CheckLabels(AdmissionRequest request, ApiDocument obj)
    {
        List<FieldError> errors = [];
        foreach (var mode in (string[])["enforce", "audit", "warn"])
        {
            Check(Prefix + mode, PodSecurityLevel.IsName, "must be one of privileged, baseline, restricted");
            Check($"{Prefix}{mode}-version", PodSecurityLevel.IsVersion, "must be \"latest\" or \"v1.x\"");
        }

        if (errors.Count > 0)
        {
            throw new ApiStatusException(ApiStatus.Invalid(request.Resource.GroupKind, request.Name, errors));
        }

        void Check(string label, Func<string, bool> isRight, string detail)
        {
            if (obj.Metadata.GetLabel(label) is { } value && !isRight(value) && value != request.OldObject?.Metadata.GetLabel(label))
            {
                errors.Add(FieldError.Invalid(FieldPath.Of("metadata", "labels").Key(label), value, detail));
            }
        }
    }
}
