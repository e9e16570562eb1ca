using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.OpenApi;
using Trireme.Api.Schema;

namespace Trireme.Api.Tests.OpenApi;

/// <summary>What <c>kubectl explain</c> shows.</summary>
public sealed class DescriptionTests
{
    private static readonly ResourceDefinition[] s_served = [.. BuiltInResources.All.Union(BuiltInResources.Optional)];

    [Fact]
    public void Types_and_fields_are_described_also_where_a_field_refers_to_a_type()
    {
        var schemas = Schemas("/openapi/v3/apis/apps/v1");
        var deployment = schemas.GetProperty("io.k8s.api.apps.v1.DeploymentSpec");
        Assert.NotEmpty(deployment.GetProperty("description").GetString()!);
        Assert.NotEmpty(deployment.GetProperty("properties").GetProperty("replicas").GetProperty("description").GetString()!);
        var template = deployment.GetProperty("properties").GetProperty("template");
        Assert.NotEmpty(template.GetProperty("description").GetString()!);
        Assert.EndsWith("PodTemplateSpec", template.GetProperty("allOf")[0].GetProperty("$ref").GetString(), StringComparison.Ordinal);
    }

    [Fact]
    public void No_field_has_a_schema_that_says_nothing()
    {
        foreach (var schema in Schemas("/openapi/v3/api/v1").EnumerateObject().Where(s => s.Value.TryGetProperty("properties", out _)))
        {
            foreach (var field in schema.Value.GetProperty("properties").EnumerateObject())
            {
                Assert.True(field.Value.EnumerateObject().Any(), $"{schema.Name}.{field.Name}");
            }
        }
    }

    [Fact]
    public void Every_type_and_field_that_is_served_is_described_in_both_versions()
    {
        var documents = s_served.Select(r => r.GroupVersion).Distinct()
            .Select(version => ApiNode.Parse(OpenApiDocuments.Version3(version, s_served)!).Find("components", "schemas"))
            .Append(ApiNode.Parse(OpenApiDocuments.Version2(s_served))["definitions"]);
        var schemas = documents.SelectMany(document => document!.AsObject()!).ToList();
        var general = ((string[])["apiVersion", "kind", "spec", "status"]).Select(field => TypeDescriptions.Of(null, field)).ToList();

        var missing = schemas.Where(s => string.IsNullOrEmpty(s.Value["description"]?.AsString())).Select(s => s.Key).ToList();
        foreach (var (type, schema) in schemas)
        {
            foreach (var (field, property) in schema["properties"]?.AsObject() ?? [])
            {
                // What is added from the facts is no description, and what holds for all kinds is none of a reference's kind or of a condition's status.
                var text = property["description"]?.AsString()?.Replace("Deprecated: ", "", StringComparison.Ordinal) ?? "";
                if (text is "" or [' ', ..] || (schema["x-kubernetes-group-version-kind"] is null && general.Contains(text)))
                {
                    missing.Add($"{type}.{field}");
                }
            }
        }

        Assert.Contains(schemas, s => s.Key.EndsWith(".ClusterTrustBundleSpec", StringComparison.Ordinal));
        Assert.True(missing.Count == 0, string.Join('\n', missing.Distinct()));
    }

    [Fact]
    public void Every_description_is_of_a_type_or_field_that_exists()
    {
        var assembly = typeof(ApiFacts).Assembly;
        var files = assembly.GetManifestResourceNames().Where(name => name.Contains(".Descriptions.", StringComparison.Ordinal)).ToList();
        Assert.NotEmpty(files);
        foreach (var file in files)
        {
            using var reader = new StreamReader(assembly.GetManifestResourceStream(file)!);
            var type = "";
            while (reader.ReadLine() is { Length: > 0 } line)
            {
                var names = line.Split(": ")[0].Trim().Split(" like ");
                if (line[0] != ' ')
                {
                    type = names[0];
                    Assert.True(type == "*" || names.All(name => SchemaCatalog.Find(name) is not null), line);
                }
                else
                {
                    Assert.True(type == "*" || SchemaCatalog.Find(type)!.TryGetField(names[0], out _), $"{type}.{names[0]}");
                }
            }

            Assert.True(reader.EndOfStream, $"{file} has an empty line");
        }
    }

    [Theory]
    [InlineData("EphemeralContainer", "image", "Image that the container runs.")]
    [InlineData("EphemeralContainer", "ports", "Not allowed in an ephemeral container.")]
    [InlineData("SecretProjection", "items", "Entries to show")]
    [InlineData("PodList", "metadata", "The revision at which the list was read")]
    [InlineData("PodSpec", "serviceAccount", "Deprecated: Old name")]
    [InlineData("Lifecycle", "stopSignal", "Its feature is off")]
    [InlineData("VolumeProjection", "podCertificate", "Its feature is off")]
    public void A_field_has_its_own_words_or_those_of_a_like_type_and_what_the_facts_add(string type, string field, string words) => Assert.Contains(
        words, Schemas("/openapi/v3/api/v1").GetProperty("io.k8s.api.core.v1." + type).GetProperty("properties").GetProperty(field).GetProperty("description").GetString(), StringComparison.Ordinal);

    private static JsonElement Schemas(string path) =>
        JsonDocument.Parse(OpenApiDocuments.Find(path, BuiltInResources.All)!).RootElement.GetProperty("components").GetProperty("schemas");
}
