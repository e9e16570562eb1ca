using System.Text;
using System.Text.Json;
using CsCheck;
using Trireme.ApiServer.Cacher;
using Trireme.Storage;

namespace Trireme.ApiServer.Tests.Cacher;

public sealed class ObjectIndexerTests
{
    private static CacheEntry Read(string json, params string[] fields) =>
        new ObjectIndexer(fields) { Leaps = true }.Read("/registry/pods/ns/a", "ns", "a", Encoding.UTF8.GetBytes(json), new Revision(1234));

    [Theory]
    [InlineData("""{"metadata":{}}""", """{"metadata":{"resourceVersion":"1234"}}""")]
    [InlineData("""{"kind":"Pod","metadata":{"name":"a"},"x":1}""", """{"kind":"Pod","metadata":{"resourceVersion":"1234","name":"a"},"x":1}""")]
    public void Splices_the_resource_version_into_metadata(string stored, string served) =>
        Assert.Equal(served, Read(stored).ToString());

    [Fact]
    public void Finds_labels_fields_and_metadata_in_one_scan()
    {
        var entry = Read(
            """{"spec":{"nodeName":"n\u00311","labels":{"no":"x"}},"metadata":{"name":"a","labels":{"app":"web","tier":"b\"q"}},"status":{"n":3,"ok":true}}""",
            "spec.nodeName", "status.n", "status.ok", "status.phase", "spec.unschedulable");

        Assert.Equal(["n11", "3", "true", "", "false"], entry.Fields);
        Assert.True(entry.Labels.TryGetValue("app", out var app));
        Assert.Equal("web", app);
        Assert.True(entry.Labels.TryGetValue("tier", out var tier));
        Assert.Equal("b\"q", tier);
        Assert.False(entry.Labels.TryGetValue("no", out _));
        Assert.Equal("1234", JsonDocument.Parse(entry.Metadata.ToArray()).RootElement.GetProperty("resourceVersion").GetString());
    }

    [Fact]
    public void What_is_leapt_over_ends_where_a_reader_of_every_token_finds_its_end()
    {
        string[] pieces = ["\\\\", "\\\"", "\\n", "{", "}", "[", "]", "a", "é", "sixteen letters."];
        var text = Gen.Int[0, pieces.Length - 1].Select(i => pieces[i]).Array[0, 12].Select(parts => $"\"{string.Concat(parts)}\"");
        var value = Gen.Recursive<string>((depth, inner) => depth > 4 ? text : Gen.OneOf(
            text,
            Gen.Const("-1.5"),
            inner.Array[0, 4].Select(items => $"[{string.Join(',', items)}]"),
            Gen.Select(text, inner, (key, item) => $"{key}: {item}").Array[0, 4].Select(items => $"{{{string.Join(',', items)}}}")));
        value.Sample(
            json =>
            {
                var entry = Read($$$"""{"a":{{{json}}},"metadata":{"b":{{{json}}},"labels":{"app":"web"},"c":{{{json}}}},"spec":{"d":{{{json}}},"nodeName":"n1"}}""", "spec.nodeName");

                Assert.Equal(["n1"], entry.Fields);
                Assert.True(entry.Labels.TryGetValue("app", out _));
                Assert.Equal(JsonDocument.Parse(entry.Utf8).RootElement.GetProperty("metadata").GetRawText(), Encoding.UTF8.GetString(entry.Metadata));
            },
            iter: 3000);
    }

    [Fact]
    public void What_has_lain_on_a_disk_is_checked_between_the_brackets_too() =>
        Assert.ThrowsAny<JsonException>(() => new ObjectIndexer(["spec.nodeName"]).Read("/a", null, "a", """{"metadata":{},"spec":{"containers":[{"name":x}]}}"""u8, new Revision(1)));

    [Fact]
    public void A_version_has_its_own_labels_and_fields_whatever_was_read_before_and_after()
    {
        var indexer = new ObjectIndexer(["spec.nodeName"]);
        var first = indexer.Read("/a", null, "a", """{"metadata":{"labels":{"app":"web"}},"spec":{"nodeName":"n1"}}"""u8, new Revision(1));
        var second = indexer.Read("/a", null, "a", """{"metadata":{}}"""u8, new Revision(2), first);

        Assert.Equal(("n1", true), (first.Fields[0], first.Labels.TryGetValue("app", out _)));
        Assert.Equal(("", false), (second.Fields[0], second.Labels.TryGetValue("app", out _)));
    }

    [Theory]
    [InlineData(5)]
    [InlineData(1_000_000_007)]
    public void Another_revision_changes_nothing_but_the_resource_version(long revision)
    {
        var entry = Read("""{"kind":"Pod","metadata":{"name":"a"},"x":1}""");
        var other = entry.WithRevision(new Revision(revision));

        Assert.Equal($$"""{"kind":"Pod","metadata":{"resourceVersion":"{{revision}}","name":"a"},"x":1}""", other.ToString());
        Assert.Equal($$"""{"resourceVersion":"{{revision}}","name":"a"}""", Encoding.UTF8.GetString(other.Metadata));
    }

    [Theory]
    [InlineData("[]")]
    [InlineData("{}")]
    [InlineData("""{"metadata":{"name":"a"}""")]
    [InlineData("""{"metadata":{"name":"a","finalizers":["x}}""")]
    [InlineData("""{"metadata":{"name":"a","finalizers":["x"}}}""")]
    public void Refuses_what_is_no_object(string stored) => Assert.ThrowsAny<JsonException>(() => Read(stored, "spec.x"));
}
