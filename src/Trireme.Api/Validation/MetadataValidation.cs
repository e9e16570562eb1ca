using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>What holds for the metadata of every object.</summary>
internal static class MetadataValidation
{
    public static void Name(Place metadata, ResourceDefinition resource)
    {
        // What the generated name will end with is not known yet, so a trailing dash is no error.
        metadata["generateName"].CheckIfSet(prefix => NamesOf(resource, prefix.TrimEnd('-', '.') is { Length: > 0 } stem ? stem : "a"));
        _ = metadata["name"].Require("name or generateName is required") && metadata["name"].Check(name => NamesOf(resource, name));
    }

    public static void Validate(Place metadata, ResourceDefinition resource)
    {
        _ = resource.Namespaced ? metadata["namespace"].Require(NameRules.Dns1123Label) : metadata["namespace"].Forbid("not allowed on this type");
        Content(metadata);

        // The younger groups take finalizers without a path, definitions their own: customresourcecleanup.
        if (!resource.IsCustom && resource.Group is not ("apiextensions.k8s.io" or "apiregistration.k8s.io" or WebhookValidation.Group or "coordination.k8s.io" or "policy" or "node.k8s.io"))
        {
            metadata["finalizers"].Items.ForEach(QualifiedFinalizer);
        }
    }

    /// <summary>All but name and namespace.</summary>
    public static void Content(Place metadata)
    {
        var (finalizers, owners) = (metadata["finalizers"], metadata["ownerReferences"]);
        metadata["generation"].NotNegative();
        metadata["labels"].Labels();
        metadata["annotations"].Annotations();
        finalizers.Items.ForEach(finalizer => finalizer.At(finalizers).Check(NameRules.QualifiedName));
        finalizers.InvalidIf(finalizers.Texts.Contains("orphan") && finalizers.Texts.Contains("foregroundDeletion"), "finalizer orphan and foregroundDeletion cannot be both set");
        foreach (var owner in owners.Items.Select(owner => owner.At(owners)))
        {
            owner["apiVersion"].InvalidIf(owner["apiVersion"].Text.Split('/') is not ([[_, ..]] or [_, [_, ..]]), "version must not be empty");
            owner.Each(["kind", "name", "uid"], field => field.InvalidIf(field.IsEmpty, "must not be empty"));
            owner.InvalidIf((owner["apiVersion"].Text, owner["kind"].Text) is ("v1", "Event"), "/v1, Kind=Event is disallowed from being an owner");
        }

        if (owners.Count > 1 && owners.Items.FindAll(o => o["controller"].IsTrue).ConvertAll(o => $"{o["kind"].Text}/{o["name"].Text}") is [var first, var second, ..])
        {
            owners.InvalidIf(true, $"Only one reference can have Controller set to true. Found \"true\" in references for {first} and {second}");
        }
    }

    public static bool IsQualifiedFinalizer(string name) => name.Contains('/', StringComparison.Ordinal) || name is "kubernetes" or "orphan" or "foregroundDeletion";

    public static void QualifiedFinalizer(Place name) => name.InvalidIf(!IsQualifiedFinalizer(name.Text), "name is neither a standard finalizer name nor is it fully qualified");

    public static void Update(Place metadata, Place old)
    {
        // A client need not repeat what it cannot change.
        metadata.Keep(old, [.. metadata.Given("name", "namespace", "uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds")]);
        metadata["generation"].InvalidIf(metadata["generation"].Number < old["generation"].Number, "must not be decremented");
        if (old["deletionTimestamp"].IsSet && metadata["finalizers"].Texts.Except(old["finalizers"].Texts).Order(StringComparer.Ordinal).ToList() is [_, ..] added)
        {
            metadata["finalizers"].Forbid($"no new finalizers can be added if the object is being deleted, found new finalizers []string{{\"{string.Join("\", \"", added)}\"}}");
        }
    }

    private static IReadOnlyList<string> NamesOf(ResourceDefinition resource, string name) => (resource.Group, resource.Kind) switch
    {
        ("", "Service") => ServiceValidation.NameRule(resource.Emulated)(name),
        ("", "Namespace") or ("apps", "StatefulSet") => NameRules.Dns1123Label(name),
        ("rbac.authorization.k8s.io" or "certificates.k8s.io" or "apiregistration.k8s.io" or "policy", _) or ("", "Event") => NameRules.PathSegmentName(name),
        ("batch", "CronJob") when name.Length > 52 => [NameRules.MaxLength(52)],
        ("resource.k8s.io", "DeviceClass") when name.Length > NameRules.SubdomainMaxLength => [$"must be no more than {NameRules.SubdomainMaxLength} bytes"],
        ("networking.k8s.io", "IPAddress") =>
            !AddressRules.TryParse(name, out var address) ? [AddressRules.Complaint(name)!] : address.ToString() == name ? [] : [$"must be in canonical form (\"{address}\")"],
        _ => NameRules.Dns1123Subdomain(name),
    };
}
