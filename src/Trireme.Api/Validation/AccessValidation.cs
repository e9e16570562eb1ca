using System.Security.Cryptography;
using System.Text;
using Trireme.Primitives;

namespace Trireme.Api.Validation;

/// <summary>Roles, their bindings, and requests for certificates.</summary>
internal static class AccessValidation
{
    private const string Group = "rbac.authorization.k8s.io";

    public static void Role(Place role)
    {
        foreach (var rule in role["rules"].Items)
        {
            rule["verbs"].Require("verbs must contain at least one value");
            if (rule["nonResourceURLs"] is { IsEmpty: false } urls)
            {
                urls.InvalidIf(role["kind"].Text == "Role", "namespaced rules cannot apply to non-resource URLs");
                urls.InvalidIf(rule.Given("apiGroups", "resources", "resourceNames").Count > 0, "rules cannot apply to both regular resources and non-resource URLs");
            }
            else
            {
                rule["apiGroups"].Require("resource rules must supply at least one api group");
                rule["resources"].Require("resource rules must supply at least one resource");
            }
        }

        if (role["aggregationRule"] is { IsSet: true } aggregation)
        {
            aggregation["clusterRoleSelectors"].Require("at least one clusterRoleSelector required if aggregationRule is non-nil");
            aggregation["clusterRoleSelectors"].Items.ForEach(selector => selector.With(null).InvalidIf(!selector.LabelSelector(), "invalid label selector."));
        }
    }

    public static void Binding(Place binding)
    {
        var (role, isNamespaced) = (binding["roleRef"], binding["kind"].Text == "RoleBinding");
        role["apiGroup"].OneOf(Group);
        role["kind"].OneOf(isNamespaced ? ["Role", "ClusterRole"] : ["ClusterRole"]);
        role["name"].Require(NameRules.PathSegmentName);
        foreach (var subject in binding["subjects"].Items)
        {
            var isAccount = subject["kind"].Text == "ServiceAccount";
            _ = subject["name"].Require() && isAccount && subject["name"].Check(NameRules.Dns1123Subdomain);
            _ = subject["kind"].OneOf("ServiceAccount", "User", "Group") && subject["apiGroup"].OneOf(isAccount ? "" : Group);
            _ = isAccount && !isNamespaced && subject["namespace"].Require();
        }
    }

    public static void UpdateBinding(Place binding, Place old) => binding["roleRef"].InvalidIf(binding["roleRef"].Differs(old["roleRef"]), "cannot change roleRef");

    public static void Review(Place root)
    {
        var (spec, local) = (root["spec"], root["metadata"]["namespace"]);
        var (resource, path) = (spec["resourceAttributes"], spec["nonResourceAttributes"]);
        path.InvalidIf(resource.IsSet && path.IsSet, "cannot be specified in combination with resourceAttributes");
        resource.InvalidIf(!resource.IsSet && !path.IsSet, "exactly one of nonResourceAttributes or resourceAttributes must be specified");
        spec["user"].InvalidIf(spec["user"].Schema is not null && spec.Given("user", "groups") is [], "at least one of user or group must be specified");
        resource["namespace"].InvalidIf(local.IsSet && resource.IsSet && local.Differs(resource["namespace"]), "must match metadata.namespace");
        path.InvalidIf(local.IsSet && path.IsSet, "disallowed on this kind of request");
    }

    public static void SigningRequest(Place root)
    {
        var spec = root["spec"];
        spec["request"].InvalidIf(PemLabel(spec["request"]) != "CERTIFICATE REQUEST", "PEM block type must be CERTIFICATE REQUEST");
        spec["usages"].Require();
        spec["usages"].RequireUnique();
        spec["usages"].Items.ForEach(usage => usage.OneOfSchema());
        spec["expirationSeconds"].InvalidIf(spec["expirationSeconds"].Number < 600, "may not specify a duration less than 600 seconds (10 minutes)");
        SignerName(spec["signerName"]);
    }

    public static void SignerName(Place signer)
    {
        if (signer.Require() && signer.Text.Split('/') is var parts && signer.InvalidIf(parts.Length != 2, "must be a fully qualified domain and path of the form 'example.com/signer-name'"))
        {
            signer.With(parts[0]).Check(domain => Labels(domain, NameRules.Dns1123Label));
            signer.With(parts[0]).InvalidIf(!parts[0].Contains('.', StringComparison.Ordinal), "should be a domain with at least two segments separated by dots");
            signer.With(parts[1]).Check(path => Labels(path, NameRules.Dns1123Subdomain));
        }

        static string[] Labels(string name, TextRule rule) => [.. name.Split('.').Where(l => rule(l).Count > 0).Take(1).SelectMany(l => rule(l).Select(why => $"validating label \"{l}\": {why}"))];
    }

    public static void SigningStatus(Place root, Place old)
    {
        var (conditions, certificate) = (root["status"]["conditions"], root["status"]["certificate"]);
        var types = conditions.Items.ConvertAll(condition => condition["type"].Text);
        conditions.RequireUnique("type");
        conditions.With("Denied").InvalidIf(types.Contains("Approved") && types.Contains("Denied"), "Approved and Denied conditions are mutually exclusive");
        foreach (var type in old["status"]["conditions"].Items.Select(condition => condition["type"].Text).Intersect(["Approved", "Denied", "Failed"]).Except(types))
        {
            conditions.ForbiddenIf(true, $"updates may not remove a condition of type \"{type}\"");
        }

        if (certificate.Differs(old["status"]["certificate"]) && certificate.ForbiddenIf(old["status"]["certificate"].IsSet, "updates may not modify existing certificate content"))
        {
            certificate.With("<certificate data>").InvalidIf(PemLabel(certificate) != "CERTIFICATE", "must contain at least one CERTIFICATE PEM block");
        }
    }

    private static string? PemLabel(Place bytes) => Encoding.UTF8.GetString(Base64Text.Decode(bytes.Text)) is var text && PemEncoding.TryFind(text, out var found) ? text[found.Label] : null;
}
