using System.Text;
using System.Text.Json;
using CsCheck;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Schema;

namespace Trireme.Api.Tests.Schema;

/// <summary>What an object may hold: one value that a client cannot read keeps it from reading the whole list.</summary>
public sealed class ObjectDecoderTests
{
    private static readonly ResourceDefinition s_custom = Custom();

    [Fact]
    public void What_is_accepted_of_any_kind_can_be_read_by_the_strictest_client()
    {
        var resources = BuiltInResources.All.Append(s_custom).ToList();
        Gen.Int[0, resources.Count - 1].SelectMany(i => OddValue(resources[i].Schema.Root, 0).Select(value => (Resource: resources[i], value))).Sample(
            odd =>
            {
                if (odd.value is not ApiObject root)
                {
                    return;
                }

                // As it goes through the server: from bytes to bytes.
                var document = ApiDocument.Parse(root.ToUtf8());
                if (ObjectDecoder.Decode(document, odd.Resource).Error is null)
                {
                    using var stored = JsonDocument.Parse(document.ToUtf8());

                    // Which types a custom resource has, its own validation says later.
                    Assert.Null(StrictReader.Complaint(stored.RootElement, odd.Resource.IsCustom ? SchemaNode.AnyValue : odd.Resource.Schema.Root));
                }
            },
            iter: 20_000);
    }

    [Theory]
    [InlineData("Secret", """{"data":{"a":"Zm 9v"}}""", "illegal base64 data at input byte 2")]
    [InlineData("Secret", """{"data":{"a":"Zm9v\t"}}""", "illegal base64 data at input byte 4")]
    [InlineData("Secret", """{"data":{"a":"x"}}""", "illegal base64 data at input byte 0")]
    [InlineData("Secret", """{"data":{"a":"Zg="}}""", "illegal base64 data at input byte 3")]
    [InlineData("Secret", """{"data":{"a":"Zg==Zg=="}}""", "illegal base64 data at input byte 4")]
    [InlineData("Secret", """{"data":{"a":1}}""", "json: cannot unmarshal number into Go struct field Secret.data of type []uint8")]
    [InlineData("Service", """{"spec":{"ports":[{"port":80,"targetPort":8080.5}]}}""", "json: cannot unmarshal number 8080.5 into Go struct field ServicePort.spec.ports.targetPort of type int32")]
    [InlineData("Service", """{"spec":{"ports":[{"port":4294967376}]}}""", "json: cannot unmarshal number 4294967376 into Go struct field ServicePort.spec.ports.port of type int32")]
    [InlineData("LimitRange", """{"spec":{"limits":[{"type":"Container","max":{"cpu":"1e"}}]}}""", "unable to parse quantity's suffix")]
    [InlineData("ConfigMap", """{"metadata":{"creationTimestamp":"yesterday"}}""", "parsing time \"yesterday\" as \"2006-01-02T15:04:05Z07:00\": cannot parse \"yesterday\" as \"2006\"")]
    public void What_no_client_could_read_is_refused_in_kubernetes_words(string kind, string json, string error) =>
        Assert.Equal(error, ObjectDecoder.Decode(ApiDocument.Parse(json), BuiltInResources.Get("v1", kind)).Error);

    [Theory]
    [InlineData("Secret", """{"data":{"a":"Zm9v\nYmE=\r\n","b":null,"c":"Zh=="}}""", """{"metadata":{},"data":{"a":"Zm9vYmE=","b":"","c":"Zg=="}}""")]
    [InlineData("ConfigMap", """{"data":{"a":null},"Data":{"b":"c"}}""", """{"metadata":{},"data":{"a":""}}""")]
    [InlineData("ResourceQuota", """{"spec":{"hard":{"pods":null,"cpu":0.5}}}""", """{"metadata":{},"spec":{"hard":{"pods":"0","cpu":"500m"}},"status":{}}""")]
    [InlineData("Endpoints", """{"subsets":[{"ports":[{"port":8e1}],"addresses":[null]}]}""", """{"metadata":{},"subsets":[{"addresses":[{"ip":""}],"ports":[{"port":80}]}]}""")]
    public void What_go_reads_otherwise_than_others_is_stored_as_all_read_it(string kind, string json, string stored)
    {
        var document = ApiDocument.Parse(json);

        Assert.Null(ObjectDecoder.Decode(document, BuiltInResources.Get("v1", kind)).Error);
        Assert.Equal(stored, document.Root.ToString());
    }

    [Theory]
    [InlineData("1.0", "1")]
    [InlineData("-0.0", "0")]
    [InlineData("1e3", "1000")]
    [InlineData("12345678901234567890", "12345678901234567000")]
    [InlineData("9223372036854775807", "9223372036854775807")]
    [InlineData("1e21", "1e+21")]
    [InlineData("1.50e-7", "1.5e-7")]
    [InlineData("0.00000123", "0.00000123")]
    [InlineData("-123.4560", "-123.456")]
    [InlineData("1e400", null)]
    public void Numbers_of_custom_resources_are_written_as_kubernetes_writes_them(string number, string? stored)
    {
        foreach (var place in (ReadOnlySpan<string>)["free", "any", "whole"])
        {
            var value = place == "whole" ? number : "[{\"a\":" + number + "}]";
            var document = ApiDocument.Parse("{\"spec\":{\"" + place + "\":" + value + "}}");
            var error = ObjectDecoder.Decode(document, s_custom).Error;

            Assert.Equal(stored is null ? $"json: cannot unmarshal number {number} into Go value of type float64" : null, error);
            Assert.Contains(stored ?? number, document.Root.ToString(), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Very_many_unknown_fields_are_dropped_in_one_go()
    {
        // Three megabytes hold as many. Removed one after the other they would keep a processor for many minutes.
        var fields = string.Join(',', Enumerable.Range(0, 300_000).Select(i => $"\"f{i}\":0"));
        var document = ApiDocument.Parse(Encoding.UTF8.GetBytes($$$"""{"apiVersion":"v1","kind":"ConfigMap",{{{fields}}},"metadata":{"name":"a"}}"""));

        Assert.Equal(100, ObjectDecoder.Decode(document, BuiltInResources.Get("v1", "ConfigMap")).UnknownFields.Count); // as many as are told
        Assert.Equal(["apiVersion", "kind", "metadata"], document.Root.Names.ToArray().Order(StringComparer.Ordinal));
    }

    [Fact]
    public void The_schema_of_a_custom_resource_is_read_at_every_depth()
    {
        var definition = ApiDocument.Parse("""
            {"spec":{"versions":[{"schema":{"openAPIV3Schema":{"type":"array","items":{"additionalProperties":{"minimum":"1"}}}}}]}}
            """);

        Assert.StartsWith(
            "json: cannot unmarshal string into Go struct field JSONSchemaProps.",
            ObjectDecoder.Decode(definition, BuiltInResources.Get("apiextensions.k8s.io/v1", "CustomResourceDefinition")).Error,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("\"a\\ud83d\"", "a\uFFFD")]
    [InlineData("\"\\ude00\\ud83d\\ude00\\n\"", "\uFFFD\U0001F600\n")]
    [InlineData("\"\\ud83dx\"", "\uFFFDx")]
    public void Half_a_character_becomes_a_replacement(string json, string text) => Assert.Equal(text, ApiNode.Parse(json).AsString());

    [Theory]
    [InlineData(5)]
    [InlineData(500)]
    public void Bytes_that_are_no_text_become_replacements(int length)
    {
        byte[] json = [.. "{\"a\\n\":\""u8, .. Encoding.ASCII.GetBytes(new string('x', length)), 0xFF, (byte)'"', (byte)'}'];

        Assert.Equal(new string('x', length) + '\uFFFD', ApiNode.Parse(json)["a\n"]!.AsString());
    }

    [Fact]
    public void What_is_stored_can_be_read_by_our_own_models()
    {
        var document = ApiDocument.Parse("""{"kind":"Secret","apiVersion":"v1","metadata":{"name":"x"},"data":{"a":"Zm9v\n"}}""");
        ObjectDecoder.Decode(document, BuiltInResources.Get("v1", "Secret"));

        Assert.Equal("foo"u8, ModelJson.Read<Secret>(document.ToUtf8()).Data!["a"]);
    }

    /// <summary>Mostly what belongs there, and often what does not.</summary>
    private static Gen<ApiNode> OddValue(SchemaNode schema, int depth)
    {
        var odd = Gen.OneOf<ApiNode>(
            ApiScalar.Null, ApiScalar.True, ApiScalar.EmptyString, ApiScalar.NumberText("1.0"), ApiScalar.NumberText("1e400"), ApiScalar.NumberText("-0"), ApiScalar.NumberText("1e2"),
            ApiScalar.NumberText("99999999999999999999"), ApiScalar.NumberText("4294967296"), "1", "x", "8080.0", "0001-01-01T00:00:00+01:00", "1e99", "Zg", new ApiArray(), new ApiObject(),
            new ApiArray([ApiScalar.Null]));
        var fitting = schema.Kind switch
        {
            SchemaKind.Object when depth < 5 && schema.Fields.Count > 0 => Gen.Int[0, schema.Fields.Count - 1].Array[0, 3].SelectMany(chosen =>
                chosen.Distinct().Select(i => OddValue(schema.Fields[i].Schema, depth + 1).Select(v => (schema.Fields[i].Name, v))).Aggregate(
                    Gen.Const(new List<(string, ApiNode)>()), (all, next) => Gen.Select(all, next, (list, field) => (List<(string, ApiNode)>)[.. list, field])))
                .Select(fields =>
                {
                    var result = new ApiObject();
                    fields.ForEach(f => result.Set(f.Item1, f.Item2.DeepClone()));
                    return (ApiNode)result;
                }),
            SchemaKind.Map when depth < 5 => OddValue(schema.Items ?? SchemaNode.AnyValue, depth + 1).Select(v => (ApiNode)new ApiObject { { "k", v.DeepClone() } }),
            SchemaKind.List when depth < 5 => OddValue(schema.Items ?? SchemaNode.AnyValue, depth + 1).Array[0, 2].Select(items => (ApiNode)new ApiArray(items.Select(i => i.DeepClone()))),
            SchemaKind.Bytes => Gen.OneOf<ApiNode>("Zm9v", "Zm9v\n", "Zh==", "Z g=", "Zg=\r=", "Zm9"),
            SchemaKind.Quantity => Gen.OneOf<ApiNode>("1", " 0.5Gi ", "1e3", "1E", "-.5", "1e-12", "9e99", "+1Ki", ApiScalar.NumberText("1.5"), ApiScalar.NumberText("1e3")),
            SchemaKind.Time or SchemaKind.MicroTime =>
                Gen.OneOf<ApiNode>("2026-01-02T03:04:05Z", "2026-01-02T03:04:05.1234567+01:00", "2026-02-30T00:00:00Z", "2026-01-02 03:04:05Z", "9999-12-31T23:59:59-01:00"),
            SchemaKind.IntOrString => Gen.OneOf<ApiNode>("http", 80, ApiScalar.NumberText("80.0"), ApiScalar.NumberText("8e1"), "50%"),
            SchemaKind.String => Gen.OneOf<ApiNode>("a", "", "b\nc"),
            SchemaKind.Boolean => Gen.Bool.Select(b => (ApiNode)b),
            _ => Gen.OneOf<ApiNode>(0, -1, 7, ApiScalar.NumberText("7.0"), ApiScalar.NumberText("7E0"), ApiScalar.NumberText("0.5")),
        };
        return Gen.Frequency((9, (IGen<ApiNode>)fitting), (1, odd));
    }

    private static ResourceDefinition Custom()
    {
        var schema = ResourceSchema.FromOpenApi((ApiObject)ApiNode.Parse("""
            {"type":"object","properties":{"spec":{"type":"object","properties":{
              "whole":{"type":"integer"},"number":{"type":"number"},"port":{"x-kubernetes-int-or-string":true},"any":{"x-kubernetes-preserve-unknown-fields":true},
              "free":{"type":"array","items":{"type":"object","x-kubernetes-preserve-unknown-fields":true}},"map":{"type":"object","additionalProperties":{"type":"integer"}}}}}}
            """));
        return new ResourceDefinition(() => schema) { Group = "example.com", Version = "v1", Kind = "Thing", Plural = "things", Singular = "thing", Namespaced = true, IsCustom = true };
    }
}
