using CsCheck;
using Trireme.Api.Apply;
using Trireme.Api.Defaulting;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Api.Validation;

namespace Trireme.Api.Tests.Validation;

public sealed class AnyObjectTests
{
    private static readonly string[] s_texts =
        ["", "a", "A b", "/", ".", "..", "*", "%", "1%", "-1", "a/b", "a.b/c/d", "é", "']", "cpu", "storage", "object", "array", "map", "None", "Queue", "Limited", "10.0.0.1", "::/0", "https://"];

    /// <summary>Values have the right types, so that they get past the decoder to the rules.</summary>
    [Fact]
    public void No_object_of_any_kind_makes_a_rule_throw() => Gen.Int.Sample(
        seed =>
        {
            var random = new Random(seed);
            var resource = BuiltInResources.All[random.Next(BuiltInResources.All.Count)];
            var (old, now) = (Make(resource, random), Make(resource, random));
            ServerSideApply.TrackCreate(old, resource, "a", default);
            ServerSideApply.Apply(old, now.Clone(), resource, "b", force: false, null, default);
            ServerSideApply.TrackUpdate(old, now, resource, "b", null, default);
            ObjectValidator.ValidateCreate(now, resource);
            ObjectWarnings.Report(now, null, resource, _ => { });
            foreach (var subresource in resource.Subresources.Keys.Append(null))
            {
                ObjectValidator.ValidateUpdate(now, old, resource, subresource);
            }

            Assert.Empty(ObjectValidator.ValidateUpdate(old, old, resource));
        },
        iter: 10_000);

    [Fact]
    public void What_an_earlier_version_took_can_be_changed_but_not_made_worse()
    {
        var resource = BuiltInResources.Get("v1", "PodTemplate");
        Assert.Empty(ObjectValidator.ValidateUpdate(Template("hostname: h"), Template(""), resource));
        Assert.Equal("template.spec.hostname", ObjectValidator.ValidateUpdate(Template("hostname: H"), Template(""), resource).Single().Field);

        static ApiDocument Template(string more) =>
            YamlDocuments.Parse($"{{metadata: {{name: t, namespace: n}}, template: {{spec: {{containers: [{{name: c, image: i, securityContext: {{runAsUser: -1}}}}], {more}}}}}}}");
    }

    [Fact]
    public void A_refused_change_of_a_pod_is_shown()
    {
        var error = ObjectValidator.ValidateUpdate(Pod("b"), Pod("a"), BuiltInResources.Get("v1", "Pod")).Single();
        Assert.Contains("\n- \"NodeName\": \"a\",\n+ \"NodeName\": \"b\",\n", error.Body, StringComparison.Ordinal);

        static ApiDocument Pod(string node) => YamlDocuments.Parse($"{{metadata: {{name: p, namespace: n}}, spec: {{nodeName: {node}, containers: [{{name: c, image: {node}}}]}}}}");
    }

    [Fact]
    public void A_small_request_gets_no_huge_answer()
    {
        var claims = string.Join(',', Enumerable.Range(0, 500).Select(i => $"{{name: c{i}}}"));
        var pod = YamlDocuments.Parse($"spec: {{resourceClaims: [{{name: {new string('a', 50_000)}}}], containers: [{{resources: {{claims: [{claims}]}}}}]}}");
        Assert.InRange(ObjectValidator.ValidateCreate(pod, BuiltInResources.Get("v1", "Pod")).Sum(error => error.Body.Length), 1, 2 << 20);
    }

    [Fact]
    public void No_pod_becomes_a_mirror_by_its_status()
    {
        var (pod, old) = (YamlDocuments.Parse("metadata: {annotations: {kubernetes.io/config.mirror: x}}"), YamlDocuments.Parse("metadata: {}"));
        Assert.Equal("Forbidden: may not add mirror pod annotation", ObjectValidator.ValidateUpdate(pod, old, BuiltInResources.Get("v1", "Pod"), "status").Single().Body);
    }

    private static ApiDocument Make(ResourceDefinition resource, Random random)
    {
        var document = new ApiDocument((ApiObject)Value(resource.Schema.Root, random, 0)) { ApiVersion = resource.ApiVersion, Kind = resource.Kind };
        document.Metadata.ManagedFields = null;
        Assert.Null(ObjectDecoder.Decode(document, resource).Error);
        ObjectDefaults.Apply(document, resource);
        return document;
    }

    private static ApiNode Value(SchemaNode schema, Random random, int depth)
    {
        var (fields, count) = (new ApiObject(), Enumerable.Range(0, depth > 9 ? 0 : random.Next(3)));
        foreach (var field in schema.Fields.Where(_ => depth < 10 && random.Next(schema.Fields.Count + 1) < 4))
        {
            fields[field.Name] = Value(field.Schema, random, depth + 1);
        }

        foreach (var _ in schema.Kind == SchemaKind.Map ? count : [])
        {
            fields[Any(s_texts)] = Value(schema.Items!, random, depth + 1);
        }

        return schema.Kind switch
        {
            SchemaKind.List => new ApiArray(count.Select(_ => Value(schema.Items!, random, depth + 1))),
            SchemaKind.String => schema.Enum is { } known && random.Next(4) > 0 ? Any(known) : Any(s_texts),
            SchemaKind.IntOrString when random.Next(2) == 0 => Any(s_texts),
            SchemaKind.Int32 or SchemaKind.Int64 or SchemaKind.Number or SchemaKind.IntOrString => Any([0, 1, -1, 80, int.MaxValue, int.MinValue]),
            SchemaKind.Boolean => Any([true, false]),
            SchemaKind.Quantity => Any(["0", "-1", "1n", "1Gi", "9e28"]),
            SchemaKind.Time => "2026-01-02T03:04:05Z",
            SchemaKind.MicroTime => "2026-01-02T03:04:05.000000Z",
            SchemaKind.Duration => "1s",
            SchemaKind.Bytes => Any(["", "eA=="]),
            _ => fields,
        };

        T Any<T>(IReadOnlyList<T> values) => values[random.Next(values.Count)];
    }
}
