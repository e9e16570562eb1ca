using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Cel.Functions;

namespace Trireme.Api.Validation;

/// <summary>The schema of a custom resource: of the part of OpenAPI that Kubernetes takes, and structural (KEP-2335).</summary>
internal static class SchemaValidation
{
    private const string Preserve = "x-kubernetes-preserve-unknown-fields";
    private const string Embedded = "x-kubernetes-embedded-resource";
    private const string IntOrString = "x-kubernetes-int-or-string";
    private const string ListType = "x-kubernetes-list-type";
    private const string ListKeys = "x-kubernetes-list-map-keys";
    private const string MapType = "x-kubernetes-map-type";
    private static readonly string[] s_unsupported = ["id", "$ref", "additionalItems", "patternProperties", "definitions", "dependencies"];

    public static void Validate(Place schema)
    {
        var root = schema with { Errors = [] };
        var all = All(root).ToList();
        all.ForEach(Keywords);
        root["nullable"].Forbid("nullable cannot be true at the root");
        Array.ForEach(["apiVersion", "kind", "metadata"], name => root["properties"].Key(name)["default"].Forbid("must not be set in top-level " + name));
        if (!all.Exists(part => part.Given(s_unsupported).Count > 0 || part[Preserve].IsFalse)
            && root.With("").InvalidIf(all.Exists(part => part["$schema"].IsSet), "OpenAPIV3Schema 'schema' is not supported"))
        {
            Root(root);
        }

        if (root.Errors.Count == 0)
        {
            new SchemaRuleValidation(root.Errors, root.Version).Validate(StructuralSchemaReader.ReadRoot(root.Value!.AsObject()!), root.Path);
        }

        schema.Errors.AddRange(root.Errors);
    }

    /// <summary>A schema and all that are in it.</summary>
    public static IEnumerable<Place> All(Place schema) => Parts(schema).Concat(Alternatives(schema)).SelectMany(All).Prepend(schema);

    private static IEnumerable<Place> Parts(Place schema) =>
        schema["properties"].Entries.Select(entry => entry.Value).Append(schema["items"]).Append(schema["additionalProperties"]).Where(part => part.Value is ApiObject);

    private static IEnumerable<Place> Alternatives(Place schema) => schema.Given("allOf", "anyOf", "oneOf", "not").SelectMany(word => word == "not" ? [schema[word]] : schema[word].Items);

    private static void Keywords(Place schema)
    {
        var (type, others) = (schema["type"], schema["additionalProperties"]);
        schema.Given(s_unsupported).ForEach(word => schema[word].Forbid(word + " is not supported"));
        type.OneOf("array", "boolean", "integer", "number", "object", "string");
        type.ForbiddenIf(type.Text == "null", "type cannot be set to null, use nullable as an alternative");
        schema["items"].ForbiddenIf(schema["items"].Value is ApiArray, "items must be a schema object and not an array");
        schema["pattern"].CheckIfSet(pattern => Re2.Parse(pattern, out var error) is null ? ["must be a valid regular expression, but isn't: " + error] : []);
        schema["uniqueItems"].Forbid("uniqueItems cannot be set to true since the runtime complexity becomes quadratic");
        others.Forbid("additionalProperties and properties are mutual exclusive", schema["properties"].IsSet && !others.IsTrue);
        schema[Preserve].InvalidIf(schema[Preserve].IsFalse, "must be true or undefined");
        schema[MapType].OneOf("atomic", "granular");
        schema[ListType].OneOf("atomic", "set", "map");
        _ = schema[MapType].IsSet && Is(type, "object", $"if {MapType} is specified");
        _ = schema[ListType].IsSet && Is(type, "array", $"if {ListType} is specified");
        _ = schema[ListKeys].IsSet && Is(schema[ListType], "map", $"if {ListKeys} is non-empty");
        if (schema[ListType].Text is "set" or "map")
        {
            KeyedList(schema, schema["items"]);
        }
    }

    private static bool Is(Place word, string value, string why) => word.Require($"must be {value} {why}") && word.InvalidIf(word.Text != value, $"must be {value} {why}");

    private static void KeyedList(Place list, Place item)
    {
        const string Atomic = $"must be atomic as item of a list with {ListType}=set";
        var (keys, required) = (list[ListKeys], item["required"].Texts.ToHashSet());
        item["nullable"].Forbid($"cannot be nullable when {ListType} is {list[ListType].Text}");
        if (list[ListType].Text == "set")
        {
            item[MapType].InvalidIf(item["type"].Text == "object" && item[MapType].Text != "atomic", Atomic);
            item[ListType].InvalidIf(item[ListType].Text is "set" or "map", Atomic);
            return;
        }

        keys.Require($"must not be empty if {ListType} is map");
        if (item.Require($"must have a schema if {ListType} is map") && item["type"].InvalidIf(item["type"].Text != "object", $"must be object if parent array's {ListType} is map"))
        {
            keys.InvalidIf(keys.Texts.Any(name => !item["properties"][name].IsSet), "entries must all be names of item properties");
            keys.InvalidIf(keys.Repeated(name => name.Text).Count > 0, "must not contain duplicate entries");
            foreach (var name in item["properties"].Given([.. keys.Texts]))
            {
                var key = item["properties"].Key(name);
                key["type"].InvalidIf(key["type"].Text is "array" or "object", $"must be a scalar type if parent array's {ListType} is map");
                key["default"].RequiredIf(!key["default"].IsSet && !required.Contains(name), $"this property is in {ListKeys}, so it must have a default or be a required property");
                key["nullable"].Forbid($"this property is in {ListKeys}, so it cannot be nullable");
            }
        }
    }

    private static void Root(Place root)
    {
        var metadata = root["properties"].Key("metadata");
        Structural(root, "at the root");
        Resource(root);
        root["type"].InvalidIf(root["type"].Text is not ("" or "object"), "must be object at the root");
        root["additionalProperties"].Forbid("must not be used at the root");
        if (root["default"].Value is ApiObject)
        {
            root["default"].RequireAll("apiVersion", "kind");
        }

        metadata.ForbiddenIf(
            metadata.Without("type", "default", "properties").Count + metadata["properties"].Without("name", "generateName").Count > 0,
            "must not specify anything other than name and generateName, but metadata is implicitly specified");
        Alternatives(root).ToList().ForEach(alternative => Complete(alternative, root));
    }

    private static void Resource(Place schema)
    {
        foreach (var name in schema["properties"].Given("apiVersion", "kind", "metadata"))
        {
            var (type, wanted) = (schema["properties"].Key(name)["type"], name == "metadata" ? "object" : "string");
            type.InvalidIf(type.Text != wanted, "must be " + wanted);
        }
    }

    private static void Structural(Place schema, string where)
    {
        if (schema[Embedded].IsTrue)
        {
            Is(schema["type"], "object", $"if {Embedded} is true");
            _ = schema[Preserve].IsTrue || schema["properties"].Require($"must not be empty if {Embedded} is true without {Preserve}");
            Resource(schema);
        }
        else if (!schema[IntOrString].IsTrue && !schema[Preserve].IsTrue && schema["type"].IsEmpty)
        {
            schema["type"].Require("must not be empty " + where);
        }

        _ = schema["type"].Text == "array" && schema["items"].Require("must be specified");
        foreach (var part in Parts(schema))
        {
            Structural(part, part.Value == schema["items"].Value ? "for specified array items" : "for specified object fields");
        }

        // The one way in which alternatives may name types.
        var either = new[] { schema["anyOf"].Value, schema["allOf"].Value?[0]?["anyOf"] }.Where(list => list?.ToString() == """[{"type":"integer"},{"type":"string"}]""")
            .SelectMany(list => list!.AsArray()!).ToList();
        foreach (var part in Alternatives(schema).SelectMany(All).Where(part => !either.Contains(part.Value!)))
        {
            part.Each(["type", "title", "description", ListKeys, "x-kubernetes-validations"], word => word.Forbid("must be empty to be structural"));
            part.Each(["additionalProperties", "default", ListType, MapType], word => word.Forbid("must be undefined to be structural", !word.IsFalse));
            part.Each(["nullable", Preserve, Embedded, IntOrString], word => word.Forbid("must be false to be structural"));
        }
    }

    /// <summary>What an alternative speaks of must be declared outside of it.</summary>
    private static void Complete(Place alternative, Place declared)
    {
        if (declared.Require($"because it is defined in {alternative.Path}"))
        {
            alternative.Each(["items"], items => Complete(items, declared["items"]));
            alternative["properties"].Entries.ToList().ForEach(entry => Complete(entry.Value, declared["properties"].Key(entry.Key.Text)));
            Alternatives(alternative).ToList().ForEach(inner => Complete(inner, declared));
        }
    }
}
