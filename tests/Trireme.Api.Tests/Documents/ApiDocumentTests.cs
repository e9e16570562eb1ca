using System.Text;
using CsCheck;
using Trireme.Api.Documents;

namespace Trireme.Api.Tests.Documents;

public sealed class ApiDocumentTests
{
    [Fact]
    public void Number_text_and_field_order_survive_a_round_trip()
    {
        const string json = """{"z":1.50,"a":{"n":1e3,"big":123456789012345678901234567890},"list":[null,true,"é\"<&>"]}""";
        Assert.Equal(json.Replace("\\u00e9", "é", StringComparison.Ordinal), ApiDocument.Parse(json).ToString());
    }

    [Theory]
    [InlineData("", "unexpected end of JSON input")]
    [InlineData("""{"a":[1,"b""", "unexpected end of JSON input")]
    [InlineData("{a:1}", "invalid character 'a' looking for beginning of object key string")]
    [InlineData("{'a':1}", @"invalid character '\'' looking for beginning of object key string")]
    [InlineData("""{"a":1,}""", "invalid character '}' looking for beginning of object key string")]
    [InlineData("""{"a" 1}""", "invalid character '1' after object key")]
    [InlineData("""{"a":{} "b":2}""", "invalid character '\"' after object key:value pair")]
    [InlineData("[[],01]", "invalid character '1' after array element")]
    [InlineData("[1,]", "invalid character ']' looking for beginning of value")]
    [InlineData("[nope]", "invalid character 'o' in literal null (expecting 'u')")]
    [InlineData("tru", "invalid character ' ' in literal true (expecting 'e')")]
    [InlineData("[1.e]", "invalid character 'e' after decimal point in numeric literal")]
    [InlineData("\"a\nb\"", @"invalid character '\n' in string literal")]
    [InlineData("\"\\\"\\q\"", "invalid character 'q' in string escape code")]
    [InlineData("\"\\u00e9\\u12\"", "invalid character '\"' in \\u hexadecimal character escape")]
    [InlineData("{} {}", "invalid character '{' after top-level value")]
    public void What_is_no_JSON_is_refused_in_the_words_of_Go(string text, string why) =>
        Assert.Equal(why, Assert.Throws<ApiDocumentException>(() => ApiNode.Parse(Encoding.UTF8.GetBytes(text))).Message);

    [Fact]
    public void Random_documents_survive_a_round_trip() =>
        RandomJson.Node.Sample(node => ApiNode.DeepEquals(node, ApiNode.Parse(node.ToUtf8())) && ApiNode.DeepEquals(node, node.DeepClone()));

    [Fact]
    public void Duplicate_fields_are_reported_with_their_path_and_the_last_one_counts()
    {
        var duplicates = new List<string>();
        var document = ApiDocument.Parse("""{"spec":{"containers":[{"name":"a","name":"b"}]},"kind":"Pod","kind":"X"}"""u8, duplicates);
        Assert.Equal(["spec.containers[0].name", "kind"], duplicates);
        Assert.Equal("X", document.Kind);
        Assert.Equal("b", document.Find("spec")!["containers"]![0]!["name"]!.AsString());
    }

    [Fact]
    public void Of_very_many_repeated_fields_some_are_named_and_long_paths_are_cut()
    {
        var repeated = string.Join(',', Enumerable.Repeat("\"x\":1", 1000));
        var duplicates = new List<string>();
        ApiDocument.Parse(Encoding.UTF8.GetBytes($"{{\"{new string('a', 100_000)}\":{{{repeated}}}}}"), duplicates);
        Assert.Equal(100, duplicates.Count);
        Assert.All(duplicates, d => Assert.Equal(new string('a', 256) + "...", d));
    }

    [Fact]
    public void A_syntax_error_says_what_it_follows()
    {
        Assert.False(ApiDocument.TryParse("{\"a\":1,\n\"b\" 2}"u8, out _, out var error));
        Assert.Contains("'2' after object key", error, StringComparison.Ordinal);
        Assert.False(ApiDocument.TryParse("[1]"u8, out _, out _));
        Assert.False(ApiDocument.TryParse("{} x"u8, out _, out _));
        Assert.False(ApiDocument.TryParse(""u8, out _, out _));
    }

    [Theory]
    [InlineData("1", "1.0", true)]
    [InlineData("1e3", "1000", true)]
    [InlineData("0.1", "0.10", true)]
    [InlineData("9007199254740993", "9007199254740992", false)]
    [InlineData("1", "\"1\"", false)]
    public void Numbers_are_equal_by_value(string left, string right, bool equal) =>
        Assert.Equal(equal, ApiNode.DeepEquals(ApiNode.Parse(left), ApiNode.Parse(right)));

    [Fact]
    public void Objects_are_equal_in_any_order_and_large_ones_find_their_fields()
    {
        var a = new ApiObject();
        var b = new ApiObject();
        for (var i = 0; i < 100; i++)
        {
            a.Set($"k{i}", i);
            b.Set($"k{99 - i}", 99 - i);
        }

        Assert.True(ApiNode.DeepEquals(a, b));
        Assert.True(a.Remove("k50"));
        Assert.False(a.ContainsKey("k50"));
        Assert.Equal(51, a.GetInt32("k51"));
        Assert.False(ApiNode.DeepEquals(a, b));
    }

    [Fact]
    public void Metadata_reads_and_writes_through()
    {
        var document = new ApiDocument("v1", "Pod");
        document.Metadata.Name = "a";
        document.Metadata.SetLabel("app", "x");
        document.Metadata.Finalizers = ["f/one"];
        document.Metadata.Generation = 3;
        document.Metadata.CreationTimestamp = new DateTimeOffset(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);
        Assert.Equal(
            """{"kind":"Pod","apiVersion":"v1","metadata":{"name":"a","labels":{"app":"x"},"finalizers":["f/one"],"generation":3,"creationTimestamp":"2026-01-02T03:04:05Z"}}""",
            document.ToString());
        document.Metadata.Finalizers = [];
        document.Metadata.Generation = 0;
        Assert.Null(document.Metadata.Node!["finalizers"]);
        Assert.Equal(0, document.Metadata.Generation);
    }

    [Fact]
    public void Stored_bytes_have_no_resource_version_and_metadata_in_front()
    {
        var document = ApiDocument.Parse("""{"spec":{},"metadata":{"name":"a","resourceVersion":"7"},"apiVersion":"v1","kind":"Pod"}""");
        Assert.Equal("""{"kind":"Pod","apiVersion":"v1","metadata":{"name":"a"},"spec":{}}""", Encoding.UTF8.GetString(document.ToStoredUtf8()));
    }
}
