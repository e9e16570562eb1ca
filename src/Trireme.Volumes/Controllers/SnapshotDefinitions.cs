using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models;
using Trireme.Component.Reconciling;

namespace Trireme.Volumes.Controllers;

/// <summary>The CRDs of snapshot.storage.k8s.io/v1. Kubernetes' own can be applied over them.</summary>
internal static class SnapshotDefinitions
{
    public static RequiredObject[] All => [Classes(), Contents(), Snapshots()];

    private static RequiredObject Classes() =>
        Define(
            VolumeSnapshotClass.Resource,
            ["vsclass", "vsclasses"],
            Fields(
                ["driver", "deletionPolicy"],
                new()
                {
                    ["driver"] = Text(),
                    ["deletionPolicy"] = DeletionPolicy(),
                    ["parameters"] = new JsonObject { ["type"] = "object", ["additionalProperties"] = Text() },
                }
            ),
            [Column("Driver", ".driver"), Column("DeletionPolicy", ".deletionPolicy")]
        );

    private static RequiredObject Contents()
    {
        var reference = Texts("apiVersion", "kind", "namespace", "name", "uid", "resourceVersion", "fieldPath");
        var spec = Texts("driver", "volumeSnapshotClassName", "sourceVolumeMode");
        spec["deletionPolicy"] = DeletionPolicy();
        spec["source"] = Source("volumeHandle", "snapshotHandle");
        spec["volumeSnapshotRef"] = Fields(["namespace", "name"], reference);
        var status = Status("snapshotHandle", "volumeGroupSnapshotHandle");
        status["creationTime"] = Formatted("integer", "int64");
        status["restoreSize"] = Formatted("integer", "int64");
        return Define(
            VolumeSnapshotContent.Resource,
            ["vsc", "vscs"],
            Fields(
                ["spec"],
                new()
                {
                    ["spec"] = Fields(["driver", "deletionPolicy", "source", "volumeSnapshotRef"], spec),
                    ["status"] = Fields([], status),
                }
            ),
            [
                Column("ReadyToUse", ".status.readyToUse", "boolean"),
                Column("RestoreSize", ".status.restoreSize", "integer"),
                Column("DeletionPolicy", ".spec.deletionPolicy"),
                Column("Driver", ".spec.driver"),
                Column("VolumeSnapshot", ".spec.volumeSnapshotRef.name"),
                Column("VolumeSnapshotNamespace", ".spec.volumeSnapshotRef.namespace"),
            ]
        );
    }

    private static RequiredObject Snapshots()
    {
        var spec = Texts("volumeSnapshotClassName");
        spec["source"] = Source("persistentVolumeClaimName", "volumeSnapshotContentName");
        var status = Status("boundVolumeSnapshotContentName", "volumeGroupSnapshotName");
        status["creationTime"] = Formatted("string", "date-time");
        status["restoreSize"] = new JsonObject { ["x-kubernetes-int-or-string"] = true };
        return Define(
            VolumeSnapshot.Resource,
            ["vs"],
            Fields(["spec"], new() { ["spec"] = Fields(["source"], spec), ["status"] = Fields([], status) }),
            [
                Column("ReadyToUse", ".status.readyToUse", "boolean"),
                Column("SourcePVC", ".spec.source.persistentVolumeClaimName"),
                Column("RestoreSize", ".status.restoreSize"),
                Column("SnapshotClass", ".spec.volumeSnapshotClassName"),
                Column("SnapshotContent", ".status.boundVolumeSnapshotContentName"),
            ]
        );
    }

    private static RequiredObject Define(
        ResourceInfo resource,
        JsonNode?[] shortNames,
        JsonObject schema,
        JsonNode?[] columns
    )
    {
        var name = $"{resource.Plural}.{resource.Group}";
        JsonNode?[] allColumns = [.. columns, Column("Age", ".metadata.creationTimestamp", "date")];
        var subresources = schema["properties"]!["status"] is null ? "{}" : """{ "status": {} }""";
        var json = $$"""
            {
              "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
              "metadata": {
                "name": "{{name}}",
                "annotations": { "api-approved.kubernetes.io": "unapproved, a compatible definition by Trireme" }
              },
              "spec": {
                "group": "{{resource.Group}}", "scope": "{{(resource.Namespaced ? "Namespaced" : "Cluster")}}",
                "names": {
                  "kind": "{{resource.Kind}}", "plural": "{{resource.Plural}}",
                  "shortNames": {{new JsonArray(shortNames).ToJsonString()}}
                },
                "versions": [{
                  "name": "{{resource.Version}}", "served": true, "storage": true, "subresources": {{subresources}},
                  "schema": { "openAPIV3Schema": {{schema.ToJsonString()}} },
                  "additionalPrinterColumns": {{new JsonArray(allColumns).ToJsonString()}}
                }]
              }
            }
            """;
        return new("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", name, Encoding.UTF8.GetBytes(json));
    }

    private static JsonObject Source(string first, string second)
    {
        var source = Fields([], Texts(first, second));
        source["x-kubernetes-validations"] = new JsonArray(
            new JsonObject
            {
                ["rule"] = $"has(self.{first}) != has(self.{second})",
                ["message"] = $"set either {first} or {second}",
            },
            new JsonObject { ["rule"] = "self == oldSelf", ["message"] = "the source cannot be changed" }
        );
        return source;
    }

    private static JsonObject Status(params string[] texts)
    {
        var status = Texts(texts);
        status["readyToUse"] = new JsonObject { ["type"] = "boolean" };
        status["error"] = Fields([], new() { ["message"] = Text(), ["time"] = Formatted("string", "date-time") });
        return status;
    }

    private static JsonObject Fields(JsonNode?[] required, JsonObject properties) =>
        new()
        {
            ["type"] = "object",
            ["required"] = new JsonArray(required),
            ["properties"] = properties,
        };

    private static JsonObject Texts(params string[] names) =>
        new(names.Select(name => new KeyValuePair<string, JsonNode?>(name, Text())));

    private static JsonObject Text() => new() { ["type"] = "string" };

    private static JsonObject Formatted(string type, string format) => new() { ["type"] = type, ["format"] = format };

    private static JsonObject DeletionPolicy() =>
        new() { ["type"] = "string", ["enum"] = new JsonArray("Delete", "Retain") };

    private static JsonObject Column(string name, string path, string type = "string") =>
        new()
        {
            ["name"] = name,
            ["jsonPath"] = path,
            ["type"] = type,
        };
}
