using System.Text;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Selectors;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.ApiServer.Tests.Registry;
using Trireme.Primitives;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Cacher;

public sealed class ShardTests
{
    private const string Maps = "/api/v1/namespaces/default/configmaps";
    private const string Lower = "shardRange(object.metadata.uid, '0x0000000000000000', '0x8000000000000000')";
    private const string Upper = "shardRange(object.metadata.uid, '0x8000000000000000', '0x10000000000000000')";

    // The hashes are the published ones of FNV-1a.
    [Theory]
    [InlineData("uid", """{"name":"x","uid":"foobar"}""", 0x85944171f73967e8)]
    [InlineData("uid", """{"uid":"\u0061"}""", 0xaf63dc4c8601ec8c)]
    [InlineData("namespace", """{"namespace":"a","uid":"foobar"}""", 0xaf63dc4c8601ec8c)]
    [InlineData("namespace", """{"labels":{"namespace":"a"}}""", 0xcbf29ce484222325)]
    public void A_range_has_its_start_and_not_its_end(string field, string metadata, ulong hash)
    {
        bool Matches(ulong start, ulong end) =>
            ShardSelector.TryParse($"shardRange(object.metadata.{field},'0x{start:x16}','0x{end:x16}')", out var selector, out _) && selector.Matches(Encoding.UTF8.GetBytes(metadata));

        Assert.Equal((false, true, false), (Matches(0, hash), Matches(hash, hash + 1), Matches(hash + 1, ulong.MaxValue)));
    }

    [Theory]
    [InlineData($" (({Lower})||shardRange ( object.metadata.uid,\"0x8000000000000000\" , '0x10000000000000000'))", $"{Lower} || {Upper}")]
    [InlineData(" ", "empty shard selector")]
    [InlineData($"{Lower} && {Upper}", "expected shardRange() call")]
    [InlineData($"{Lower}) || ({Upper}", "expected shardRange() call")]
    [InlineData($"({Lower}", "missing ')'")]
    [InlineData("size(a)", "unsupported function \"size\"")]
    [InlineData("shardRange()", "exactly 3 arguments, got 0")]
    [InlineData("shardRange(object.metadata.name, 1, 2)", "unsupported field path")]
    [InlineData("shardRange(object.metadata.uid, ', 2)", "hexStart must be a string literal")]
    [InlineData("shardRange(object.metadata.uid, '0xF', '')", "invalid hex character \"F\"")]
    [InlineData("shardRange(object.metadata.uid, '0x8', '')", "did you mean \"0x0000000000000008\"")]
    [InlineData("shardRange(object.metadata.uid, '0x0000000000000000', '0x10000000000000001')", "hexEnd: 17-digit")]
    [InlineData("shardRange(object.metadata.uid, '0x0000000000000001', '0x0000000000000001')", "must be less than end")]
    [InlineData($"{Lower} || shardRange(object.metadata.namespace, '0x0000000000000000', '0x0000000000000001')", "must use the same field")]
    public void A_selector_is_read_or_refused(string text, string expected) =>
        Assert.Contains(expected, ShardSelector.TryParse(text, out var selector, out var error) ? selector.ToString() : error, StringComparison.Ordinal);

    [Fact]
    public async Task Shards_divide_lists_watches_and_deletions()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        using var client = harness.Admin(await harness.StartAsync(store, o => o with { FeatureGates = FeatureGates.Shards }));
        using var watch = await client.GetAsync(Of(Lower) + "&watch=true", HttpCompletionOption.ResponseHeadersRead);

        // Uids are the server's choice: until both halves have some, and the last is one that the watch must see.
        List<string> lower = [], upper = [];
        for (var isLower = false; !isLower || lower.Count < 3 || upper.Count < 3;)
        {
            using var body = new StringContent($$"""{"metadata":{"name":"m{{lower.Count + upper.Count:000}}"} }""", Encoding.UTF8, "application/json");
            var metadata = ApiNode.Parse(await (await client.PostAsync(Maps, body)).Content.ReadAsStringAsync())["metadata"]!;
            isLower = Fnv1a.Hash(Encoding.UTF8.GetBytes(metadata["uid"]!.AsString()!)) < 1UL << 63;
            (isLower ? lower : upper).Add(metadata["name"]!.AsString()!);
        }

        using var events = new StreamReader(await watch.Content.ReadAsStreamAsync());
        foreach (var name in lower)
        {
            Assert.Equal(name, ApiNode.Parse((await events.ReadLineAsync())!).Find("object", "metadata", "name")?.AsString());
        }

        var page = ApiNode.Parse(await client.GetStringAsync(Of(Upper) + "&limit=2"));
        var rest = ApiNode.Parse(await client.GetStringAsync($"{Of(Upper)}&continue={Uri.EscapeDataString(page.Find("metadata", "continue")!.AsString()!)}"));
        Assert.Equal(upper, Names(page).Concat(Names(rest)));
        Assert.Equal((Upper, null), (page.Find("metadata", "shardInfo", "selector")?.AsString(), page.Find("metadata", "remainingItemCount")));

        using var request = new HttpRequestMessage(HttpMethod.Get, Of(Lower)) { Headers = { { "Accept", ProtobufDecoder.MediaType } } };
        var message = ApiNode.Parse(ProtobufDecoder.AnswerToJson(await (await client.SendAsync(request)).Content.ReadAsByteArrayAsync()));
        Assert.Equal(lower, Names(message));
        Assert.Equal(Lower, message.Find("metadata", "shardInfo", "selector")?.AsString());

        Assert.Equal(400, (int)(await client.DeleteAsync(Of("nonsense"))).StatusCode);
        (await client.DeleteAsync(Of(Lower))).EnsureSuccessStatusCode();
        Assert.Equal(upper, Names(ApiNode.Parse(await client.GetStringAsync(Maps))));
    }

    [Fact]
    public async Task Without_the_gate_the_selector_is_ignored_and_the_list_does_not_name_it()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Maps, """{"metadata":{"name":"a"}}""")).Demand(201);
        foreach (var selector in (string[])[Lower, Upper, "nonsense"])
        {
            var list = (await api.GetAsync(Of(selector))).Demand(200);
            Assert.Equal((1, false), (list["items"].GetArrayLength(), list.Has("metadata.shardInfo")));
        }
    }

    private static string Of(string selector) => $"{Maps}?shardSelector={Uri.EscapeDataString(selector)}";

    private static IEnumerable<string> Names(ApiNode list) => list["items"]!.AsArray()!.Select(item => item.Find("metadata", "name")!.AsString()!);
}
