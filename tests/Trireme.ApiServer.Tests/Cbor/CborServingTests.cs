using System.Formats.Cbor;
using System.IO.Compression;
using System.Net;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Cbor;
using Trireme.ApiServer.Tests.CustomResources;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Cbor;

public sealed class CborServingTests : IAsyncDisposable
{
    private const string Cbor = "application/cbor";
    private const string Secrets = "/api/v1/namespaces/default/secrets";
    private const string Widgets = "/apis/example.com/v1/namespaces/default/widgets";

    private readonly InMemoryStore _store = new();
    private readonly HostHarness _harness = new();

    public async ValueTask DisposeAsync()
    {
        await _harness.DisposeAsync();
        await _store.DisposeAsync();
    }

    [Fact]
    public async Task Every_verb_speaks_CBOR_where_the_gate_is_on()
    {
        using var client = _harness.Admin(await _harness.StartAsync(_store, o => o with { FeatureGates = FeatureGates.Cbor }));
        using var watch = await SendAsync(client, "GET", Secrets + "?watch=true");
        Assert.Equal("application/cbor-seq", watch.Content.Headers.ContentType?.MediaType);

        const string Head = """{"kind":"Secret","apiVersion":"v1","metadata":{"name":"a" """;
        var created = await ReadAsync(client, "POST", Secrets, 201, Head + """},"data":{"k":"/wA="}}""");
        Assert.Equal("/wA=", created.Find("data", "k")?.AsString());
        Assert.Equal((await client.GetStringAsync(Secrets + "/a")).TrimEnd(), (await ReadAsync(client, "GET", Secrets + "/a", 200)).ToString());
        await ReadAsync(client, "PUT", Secrets + "/a", 200, Head + """},"data":{"k":"/wE="}}""");
        var applied = await ReadAsync(client, "PATCH", Secrets + "/a?fieldManager=me", 200, Head + ""","annotations":{"a":"😀\u0085 no"}}}""", "application/apply-patch+cbor");
        Assert.Equal("😀\u0085 no", applied.Find("metadata", "annotations", "a")?.AsString());
        var patched = await ReadAsync(client, "PATCH", Secrets + "/a", 200, """{"data":{"$patch":"replace","l":"AA=="}}""", "application/strategic-merge-patch+cbor");
        Assert.Equal("""{"l":"AA=="}""", patched["data"]?.ToString());
        Assert.Equal("Conflict", (await ReadAsync(client, "DELETE", Secrets + "/a", 409, """{"preconditions":{"uid":"other"}}"""))["reason"]?.AsString());
        await ReadAsync(client, "DELETE", Secrets + "/a", 200);
        Assert.Contains("duplicate map key", (await ReadAsync(client, "POST", Secrets, 400, """{"type":"a","type":"b"}"""))["message"]?.AsString(), StringComparison.Ordinal);
        await ReadAsync(client, "GET", Secrets + "?watch=true&labelSelector=!", 400);

        var events = await EventsAsync(watch, 5);
        Assert.Equal(["ADDED", "MODIFIED", "MODIFIED", "MODIFIED", "DELETED"], events.Select(e => e["type"]?.AsString()));
        Assert.True(ApiNode.DeepEquals(created, events[0]["object"]));

        await ReadAsync(client, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", 201, CustomResourceTests.Definition);
        var widget = await ReadAsync(client, "POST", Widgets, 201, """{"metadata":{"name":"a"},"spec":{"size":3}}""");
        Assert.Equal((3, "red"), (widget.Find("spec", "size")?.AsInt32(), widget.Find("spec", "color")?.AsString()));
        await ReadAsync(client, "PATCH", Widgets + "/a", 415, "{}", "application/strategic-merge-patch+cbor");

        const string Protobuf = "application/vnd.kubernetes.protobuf";
        (string Path, string Accept, string Type)[] choices =
        [
            (Secrets, $"application/json,{Cbor}", "application/json"), (Secrets, $"application/json;q=0.9,{Cbor};q=1", Cbor), (Secrets, $"*/*,{Cbor}", Cbor),
            (Secrets, $"{Cbor};q=0,*/*", "application/json"), (Secrets, $"{Protobuf},{Cbor}", Protobuf), (Widgets, $"{Protobuf},{Cbor}", Cbor), (Secrets, $"{Cbor},{Protobuf}", Cbor),
        ];
        foreach (var (path, accept, type) in choices)
        {
            Assert.Equal((accept, type), (accept, (await SendAsync(client, "GET", path, accept: accept)).Content.Headers.ContentType?.MediaType));
        }

        // More than is held at once.
        for (var i = 0; i < 5; i++)
        {
            await ReadAsync(client, "POST", Secrets, 201, $$"""{"metadata":{"name":"large-{{i}}"},"data":{"k":"{{new string('A', 200_000)}}"} }""");
        }

        client.DefaultRequestHeaders.AcceptEncoding.ParseAdd("gzip");
        await using var gzip = new GZipStream(await (await SendAsync(client, "GET", Secrets)).Content.ReadAsStreamAsync(), CompressionMode.Decompress);
        using var list = new MemoryStream();
        await gzip.CopyToAsync(list);
        Assert.Equal(Enumerable.Repeat<int?>(200_000, 5), ApiNode.Parse(CborDecoder.ToJson(list.ToArray()))["items"]!.AsArray()!.Select(item => item.Find("data", "k")?.AsString()?.Length));
    }

    [Fact]
    public async Task Without_it_clients_are_told_to_use_JSON()
    {
        using var client = _harness.Admin(await _harness.StartAsync(_store));
        Assert.Equal(HttpStatusCode.NotAcceptable, (await SendAsync(client, "GET", Secrets)).StatusCode);
        Assert.Equal(HttpStatusCode.UnsupportedMediaType, (await SendAsync(client, "POST", Secrets, "{}", accept: Cbor + ",application/json")).StatusCode);
    }

    private static async Task<List<ApiNode>> EventsAsync(HttpResponseMessage watch, int count)
    {
        var stream = await watch.Content.ReadAsStreamAsync();
        var (events, held, piece) = (new List<ApiNode>(), Array.Empty<byte>(), new byte[1 << 16]);
        while (events.Count < count)
        {
            try
            {
                var item = new CborReader(held, CborConformanceMode.Lax, allowMultipleRootLevelValues: true).ReadEncodedValue();
                events.Add(ApiNode.Parse(CborDecoder.ToJson(item)));
                held = held[item.Length..];
            }
            catch (Exception e) when (e is CborContentException or InvalidOperationException)
            {
                var length = await stream.ReadAtLeastAsync(piece, 1);
                held = [.. held, .. piece[..length]];
            }
        }

        return events;
    }

    private static async Task<ApiNode> ReadAsync(HttpClient client, string method, string path, int code, string? json = null, string type = Cbor)
    {
        using var response = await SendAsync(client, method, path, json, type);
        Assert.Equal(Cbor, response.Content.Headers.ContentType?.MediaType);
        var answer = ApiNode.Parse(CborDecoder.ToJson(await response.Content.ReadAsByteArrayAsync()));
        Assert.True(code == (int)response.StatusCode, answer.ToString());
        return answer;
    }

    private static async Task<HttpResponseMessage> SendAsync(HttpClient client, string method, string path, string? json = null, string type = Cbor, string accept = Cbor)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), path);
        request.Content = json is null ? null : new ByteArrayContent(CborTranscodingTests.Encode(json)) { Headers = { ContentType = new(type) } };
        request.Headers.TryAddWithoutValidation("Accept", accept);
        return await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    }
}
