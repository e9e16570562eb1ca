using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.OpenApi;

/// <summary>The schema of a custom resource as its author wrote it, with what every object has. Version 2 loses what it cannot say, so that no client refuses what the server takes.</summary>
internal static class PublishedSchema
{
    private const string KeepsUnknown = "x-kubernetes-preserve-unknown-fields";

    public static ApiObject Of(ResourceDefinition resource, bool isVersion3, string referencePrefix)
    {
        var written = resource.CustomVersion(resource.Version)?.Find("schema", "openAPIV3Schema")?.AsObject();
        var schema = written is null || (!isVersion3 && written.GetBoolean(KeepsUnknown) == true) ? new ApiObject { ["type"] = "object" } : Adapt(written.Clone(), isRoot: true);
        schema["x-kubernetes-group-version-kind"] = new ApiArray { new ApiObject { ["group"] = resource.Group, ["kind"] = resource.Kind, ["version"] = resource.Version } };
        return schema;

        ApiObject Adapt(ApiObject node, bool isRoot)
        {
            if (!isVersion3)
            {
                Simplify(node);
            }

            foreach (var child in (node.GetObject("properties") ?? []).Select(p => p.Value).Concat([node["items"], node["additionalProperties"]]).OfType<ApiObject>())
            {
                Adapt(child, isRoot: false);
            }

            if (isRoot || (node.GetBoolean("x-kubernetes-embedded-resource") == true && (isVersion3 || node.GetBoolean(KeepsUnknown) != true)))
            {
                var (properties, metadata) = (node.GetOrAddObject("properties"), new ApiObject { ["$ref"] = $"{referencePrefix}{OpenApiNames.Meta}ObjectMeta" });
                (properties["apiVersion"], properties["kind"]) = (new ApiObject { ["type"] = "string" }, new ApiObject { ["type"] = "string" });
                properties["metadata"] = isVersion3 ? new ApiObject { ["allOf"] = new ApiArray { metadata } } : metadata;
                Array.ForEach(["apiVersion", "kind", "metadata"], name => properties.GetObject(name)!["description"] = TypeDescriptions.Of(null, name));
            }

            return node;
        }
    }

    private static void Simplify(ApiObject node)
    {
        var isOpen = node.GetBoolean("nullable") == true || node.GetBoolean(KeepsUnknown) == true;
        node.GetArray("required")?.RemoveAll(name => node.Find("properties", name.AsString() ?? "", "nullable")?.AsBoolean() == true);
        node.RemoveAll(name => name is "allOf" or "anyOf" or "oneOf" or "not" or "nullable" or "default" || (isOpen && name is "type" or "items" or "properties"));
    }
}
