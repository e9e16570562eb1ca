using Trireme.Api.Apply;
using Trireme.Api.Defaulting;
using Trireme.Api.Documents;
using Trireme.Api.Patch;
using Trireme.Api.Schema;
using Trireme.Api.Selectors;
using Trireme.Api.Tables;

namespace Trireme.Api.Tests;

/// <summary>What once threw, or took all stack, time or memory. <c>eng/fuzz</c> looks for more.</summary>
public sealed class HostileInputTests
{
    [Fact]
    public void A_long_field_selector_is_read_once()
    {
        var text = new string('a', 20_000) + "=b";
        Assert.InRange(Allocated(() => Assert.True(FieldRequirements.TryParse(text, out _, out _))), 0, 1 << 20);
    }

    [Theory]
    [InlineData("1.", '0', "", "1")]
    [InlineData("1.", '0', "1", "1000000001n")]
    [InlineData("0.", '0', "1Ei", "1n")]
    [InlineData("0.", '9', "Ki", "1Ki")]
    [InlineData("", '0', "5m", "5m")]
    [InlineData("", '7', "e-9999", "9223372036854775807")]
    public void A_quantity_with_very_many_digits_is_exact(string start, char digit, string end, string canonical) =>
        Assert.Equal(canonical, new Quantity(start + new string(digit, 3_000_000) + end).Canonical().ToString());

    [Fact]
    public void A_path_that_is_longer_than_any_document_is_deep_finds_nothing()
    {
        Assert.True(JsonPath.TryParse(Repeat(".a", 500_000), out var path));
        Assert.Null(path.First(ApiNode.Parse("""{"a":{"a":1}}""")));
    }

    [Fact]
    public void Binary_yaml_must_be_base64()
    {
        Assert.Equal("abcd", YamlDocuments.Parse("a: !!binary |\n  YWJj\n  ZA==\n").Root.GetString("a"));
        Assert.EndsWith("invalid base64 data", Assert.Throws<ApiDocumentException>(() => YamlDocuments.Parse("a: !!binary :==")).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("0x-1")]
    [InlineData("a *b")]
    [InlineData("a\t*b")]
    [InlineData("a b\t\n")]
    [InlineData("a\u0085b")]
    public void An_odd_text_survives_yaml(string text)
    {
        var written = new ApiObject { { text, text }, { "b", "c" } };
        Assert.Equal(written.ToString(), YamlDocuments.Parse(YamlDocuments.ToYaml(written)).ToString());
    }

    [Fact]
    public void Aliases_are_counted_by_their_length_and_in_all_documents()
    {
        var yaml = $"---\na: &a {new string('x', 10_000)}\nb: [{Repeat("*a,", 300)}]\n";
        Assert.Single(YamlDocuments.ParseAll(yaml));
        Assert.Contains("excessive aliasing", Assert.Throws<ApiDocumentException>(() => YamlDocuments.ParseAll(yaml + yaml)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Merges_of_merges_are_counted_too() =>
        Assert.Throws<ApiDocumentException>(() => YamlDocuments.Parse($"{Repeat("{<<: ", 400)}{{a: {new string('x', 20_000)}}}{Repeat("}", 400)}"));

    [Theory]
    [InlineData(3, true)]
    [InlineData(40, false)]
    public void Defaults_within_defaults_end(int levels, bool fits)
    {
        var schema = YamlDocuments.Parse(
            Repeat($"{{type: object, properties: {{b: {{type: string, default: {new string('x', 1000)}}}, a: {{type: array, default: [{{}}, {{}}], items: ", levels) + "{type: object}" + Repeat("}}}", levels));
        var value = new ApiObject();
        Assert.Equal(fits, ObjectDefaults.Apply(value, ResourceSchema.FromOpenApi(schema.Root).Root));
        Assert.InRange(value.ToUtf8().Length, 7000, 5 << 20);
    }

    [Fact]
    public void Many_conflicts_under_a_long_name_make_no_huge_answer()
    {
        var resource = new ResourceDefinition(() => ResourceSchema.Untyped) { Group = "x.io", Version = "v1", Kind = "A", Plural = "as", Singular = "a", Namespaced = false, IsCustom = true };
        var live = ServerSideApply.Apply(null, With(1), resource, "a", force: false, null, default).Object;
        var refusal = ServerSideApply.Apply(live, With(2), resource, "b", force: false, null, default).Error!;
        Assert.StartsWith("Apply failed with 500 conflicts", refusal.Message, StringComparison.Ordinal);
        Assert.InRange(refusal.ToUtf8().Length, 50_000, 3 << 20);

        static ApiDocument With(int value) =>
            new("x.io/v1", "A") { [new string('a', 50_000)] = ApiNode.Parse($"{{{string.Join(',', Enumerable.Range(0, 500).Select(i => $"\"f{i}\":{value}"))}}}") };
    }

    [Theory]
    [InlineData(20, true)]
    [InlineData(2000, false)]
    public void A_patch_names_one_element_only_so_often(int times, bool applies)
    {
        var changes = string.Join(',', Enumerable.Range(0, times).Select(i => $"{{name: a, env: [{{name: e{i}, value: {new string('x', 100)}}}]}}"));
        var (pod, patch) = (YamlDocuments.Parse("spec: {containers: [{name: a}]}"), YamlDocuments.Parse($"spec: {{containers: [{changes}]}}"));
        Assert.Equal(applies, StrategicMergePatch.TryApply(pod.Root, patch.Root, BuiltInResources.Get("v1", "Pod").Schema.Root, out var result, out _));
        Assert.Equal(applies ? times : null, result["spec"]!["containers"]![0]!["env"]?.AsArray()!.Count);
    }

    private static string Repeat(string text, int times) => string.Concat(Enumerable.Repeat(text, times));

    private static long Allocated(Action action)
    {
        var before = GC.GetAllocatedBytesForCurrentThread();
        action();
        return GC.GetAllocatedBytesForCurrentThread() - before;
    }
}
