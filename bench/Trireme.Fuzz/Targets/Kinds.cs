using Trireme.Api;
using Trireme.Api.Conversion;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Api.Tables;
using Trireme.Api.Validation;
using Trireme.ApiServer.CustomResources;

namespace Trireme.Fuzz.Targets;

/// <summary>The way of an object through a create, and of a second through an update: decoded, pruned, defaulted, validated, shown.</summary>
internal static class Kinds
{
    public static void BuiltIn(byte[] input)
    {
        if (Objects.Parts(input) is [var first, ..] parts && Objects.KindOf(first) is { } resource)
        {
            Write(first, parts.Count > 1 ? parts[1] : null, resource);
        }
    }

    /// <summary>An input is the <c>openAPIV3Schema</c> of a definition, and objects of it. They are tried only if a server would take the definition.</summary>
    public static void Custom(byte[] input)
    {
        if (Objects.Parts(input) is not [ApiObject schema, ..] parts)
        {
            return;
        }

        var definitions = BuiltInResources.Get("apiextensions.k8s.io/v1", "CustomResourceDefinition");
        var written = ApiDocument.Parse("""
            {"metadata":{"name":"as.x.io"},"spec":{"group":"x.io","scope":"Cluster","names":{"plural":"as","kind":"A"},"versions":[{"name":"v1","served":true,"storage":true,"schema":{}}]}}
            """u8);
        written.Spec!["versions"]![0]!["schema"]!.AsObject()!["openAPIV3Schema"] = schema;
        if (Objects.Taken(written.Root, definitions) is not { } definition || ObjectValidator.ValidateCreate(definition, definitions).Count > 0 || parts is not [_, ApiObject first, ..])
        {
            return;
        }

        var resource = CustomResourceDefinitions.Resources(definition).Single();
        var configurations = parts.Objects.Skip(2).Select(o => o.Clone()).ToList();
        if (Write(first, parts.Count > 2 ? parts[2] : null, resource) is { } created)
        {
            Patches.ApplyAll(created, configurations, resource);
        }
    }

    /// <summary>The first object, if it is valid.</summary>
    private static ApiDocument? Write(ApiNode first, ApiNode? second, ResourceDefinition resource)
    {
        if (Objects.Taken(first, resource) is not { } created)
        {
            return null;
        }

        var errors = resource.Supports("get") ? ObjectValidator.ValidateCreate(created, resource) : ObjectValidator.ValidateReview(created, resource);
        if (errors.Count > 0)
        {
            ApiStatus.Invalid(resource.GroupKind, "a", errors).ToUtf8();
        }
        else
        {
            ObjectWarnings.Report(created, null, resource, _ => { });
            _ = new TableWriter(resource).Cells(created.Root, DateTimeOffset.UnixEpoch).Count();
            ObjectConverter.Convert(created.ToUtf8(), resource.StorageKind);
        }

        // Also of an object that is not valid: an earlier version may have stored it.
        if (Objects.Taken(second, resource) is { } updated)
        {
            foreach (var subresource in resource.Subresources.Keys.Where(name => name is "status" or "approval" or "resize" or "ephemeralcontainers").Append(null))
            {
                ObjectValidator.ValidateUpdate(updated, created, resource, subresource, _ => { });
            }
        }

        return errors.Count == 0 ? created : null;
    }
}
