using Trireme.Api.Documents;
using Trireme.Api.Models;

namespace Trireme.Import.Restoring.Holding;

/// <summary>A <see cref="HoldRecord"/> as a ValidatingAdmissionPolicy and its binding.</summary>
/// <remarks>
/// A policy stops every controller alike, without a change to their objects that an autoscaler or operator would undo.
/// Servers of earlier releases enforce it too, and no role within a namespace can create, change or remove it.
/// </remarks>
internal static class HoldPolicy
{
    public const string Annotation = "trireme.dev/restore";
    private const string Prefix = "trireme-restore-";

    public static ResourceInfo Policies { get; } =
        new("admissionregistration.k8s.io", "v1", "ValidatingAdmissionPolicy", "validatingadmissionpolicies", false);

    public static ResourceInfo Bindings { get; } =
        Policies with
        {
            Kind = "ValidatingAdmissionPolicyBinding",
            Plural = "validatingadmissionpolicybindings",
        };

    public static string NameOf(string space) => Prefix + space;

    public static string ReleaseCommand(string space) =>
        $"kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding {NameOf(space)}";

    public static ApiDocument Binding(string space) =>
        new(Bindings.ApiVersion, Bindings.Kind)
        {
            Metadata = { Name = NameOf(space) },
            ["spec"] = new ApiObject
            {
                ["policyName"] = NameOf(space),
                ["validationActions"] = ApiArray.OfStrings(["Deny"]),
            },
        };

    public static ApiDocument Policy(string space, HoldRecord record)
    {
        var policy = new ApiDocument(Policies.ApiVersion, Policies.Kind) { Metadata = { Name = NameOf(space) } };
        policy.Metadata.SetAnnotation(Annotation, record.ToJson());
        policy["spec"] = new ApiObject
        {
            ["failurePolicy"] = "Fail",
            ["matchConstraints"] = new ApiObject
            {
                ["namespaceSelector"] = new ApiObject
                {
                    ["matchLabels"] = new ApiObject { ["kubernetes.io/metadata.name"] = space },
                },
                ["resourceRules"] = new ApiArray([
                    Creations("", "pods", "persistentvolumeclaims"),
                    Creations("apps", "replicasets", "deployments", "statefulsets", "daemonsets"),
                    Creations("batch", "jobs"),
                ]),
            },
            ["validations"] = new ApiArray(Validations(space, record)),
        };
        return policy;
    }

    private static ApiObject Creations(string group, params string[] resources) =>
        new()
        {
            ["apiGroups"] = ApiArray.OfStrings([group]),
            ["apiVersions"] = ApiArray.OfStrings(["v1"]),
            ["operations"] = ApiArray.OfStrings(["CREATE"]),
            ["resources"] = ApiArray.OfStrings(resources),
        };

    // Names and UIDs enter the expressions as JSON literals.
    private static IEnumerable<ApiObject> Validations(string space, HoldRecord record)
    {
        if (record.IsUnfinished)
        {
            var names = ApiArray.OfStrings(record.Claims.Keys);
            var filled = ApiArray.OfStrings(record.Claims.Select(claim => $"{claim.Key}/{claim.Value.Volume}"));
            var message =
                "the claim is being restored. If the restore was interrupted, run its command again, "
                + $"or abandon it with: {ReleaseCommand(space)}";
            yield return Refusal(
                "request.resource.resource == 'pods' && has(dyn(object).spec.volumes) && dyn(object).spec.volumes"
                    + $".exists(v, has(v.persistentVolumeClaim) && v.persistentVolumeClaim.claimName in {names})",
                message
            );
            yield return Refusal(
                $"request.resource.resource == 'persistentvolumeclaims' && object.metadata.name in {names} && "
                    + "!(has(dyn(object).spec.volumeName) && dyn(object).spec.volumeName != '' && "
                    + $"(object.metadata.name + '/' + dyn(object).spec.volumeName) in {filled})",
                message
            );
        }

        if (record.StoppedOwners.Count > 0)
        {
            yield return Refusal(
                "has(object.metadata.ownerReferences) && "
                    + $"object.metadata.ownerReferences.exists(o, o.uid in {ApiArray.OfStrings(record.StoppedOwners)})",
                "a restore has stopped this workload, because it is newer than the restored data. "
                    + $"Delete it, or let it run with: {ReleaseCommand(space)}"
            );
        }
    }

    private static ApiObject Refusal(string condition, string message) =>
        new()
        {
            ["expression"] = $"!({condition})",
            ["message"] = message,
            ["reason"] = "Forbidden",
        };
}
