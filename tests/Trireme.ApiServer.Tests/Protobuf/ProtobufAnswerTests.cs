using System.Buffers.Binary;
using System.IO.Compression;
using System.Net;
using System.Text;
using System.Text.Json;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Tests.Cacher;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Storage;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Protobuf;

/// <summary>Answers of a whole server to the headers that Go's clients send.</summary>
public sealed class ProtobufAnswerTests : IAsyncLifetime
{
    private const string Json = "application/json";
    private const string Yaml = "application/yaml";
    private const string Only = ProtobufDecoder.MediaType;
    private const string Both = Only + "," + Json;
    private const string Metadata = Only + ";as=PartialObjectMetadata;g=meta.k8s.io;v=v1," + Json;
    private const string MetadataList = Only + ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1," + Json;
    private const string Maps = "/api/v1/namespaces/kube-node-lease/configmaps";

    private readonly HostHarness _hosts = new();
    private readonly InMemoryStore _store = new();
    private HttpClient _client = null!;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => _client = _hosts.Admin(await _hosts.StartAsync(_store));

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _hosts.DisposeAsync();
        await _store.DisposeAsync();
    }

    [Fact]
    public async Task The_encoding_is_the_one_that_the_client_likes_best()
    {
        (string Accept, string Type)[] cases =
        [
            (Yaml + ";q=0.1," + Json, Json), (Json + ";q=0.1," + Yaml, Yaml), ("*/*," + Yaml, Yaml), (Yaml + ";q=0,*/*", Json),
            (Only, Only), (Both, Only), (Only + ", */*", Only), ("*/*, " + Only, Only), (Json + ";q=0.5," + Only, Only),
            (Json + "," + Only, Json), (Only + ";q=0.5," + Json, Json), ("*/*", Json), (Only + ";as=Table;g=meta.k8s.io;v=v1," + Json, Json),
        ];
        foreach (var (accept, type) in cases)
        {
            Assert.Equal((accept, type), (accept, (await AskAsync("GET", "/api/v1/namespaces/default", accept)).Type));
        }

        Assert.Equal(406, (await AskAsync("GET", "/api/v1/namespaces/default", Only + ";as=Table;g=meta.k8s.io;v=v1")).Code);
    }

    [Fact]
    public async Task Objects_lists_and_pages_say_what_their_json_says()
    {
        foreach (var path in new[] { "/api/v1/namespaces/default", "/api/v1/limitranges", "/apis/rbac.authorization.k8s.io/v1/clusterroles?limit=3" })
        {
            var (json, protobuf) = (await AskAsync("GET", path, Json), await AskAsync("GET", path, Only));
            Assert.Equal(Only, protobuf.Type);
            foreach (var name in new[] { "kind", "apiVersion", "items", "spec" }.Where(name => json.Body.TryGetProperty(name, out _) && json.Body.GetProperty(name).ToString() != "[]"))
            {
                Assert.True(JsonElement.DeepEquals(json.Body.GetProperty(name), protobuf.Body.GetProperty(name)), $"{name} of {path}");
            }
        }

        await MakeAsync("a", "b", "c");
        var first = (await AskAsync("GET", Maps + "?limit=2", Only)).Body;
        Assert.Equal(["a", "b"], first.Names());
        Assert.Equal(1, first.GetProperty("metadata").GetProperty("remainingItemCount").GetInt32());
        Assert.Equal(["c"], (await AskAsync("GET", $"{Maps}?limit=2&continue={first.GetProperty("metadata").GetProperty("continue")}", Only)).Body.Names());
        Assert.Equal(["b"], (await AskAsync("GET", Maps + "?fieldSelector=metadata.name%3Db", Only)).Body.Names());

        var partial = await AskAsync("GET", Maps, MetadataList);
        Assert.Equal((Only, "PartialObjectMetadataList"), (partial.Type, partial.Kind));
        Assert.Equal(["a", "b", "c"], partial.Body.Names());
        Assert.Equal(["a", "b", "c"], (await AskAsync("DELETE", Maps, Only)).Body.Names());
    }

    [Fact]
    public async Task Large_answers_are_compressed()
    {
        await AskAsync("POST", Maps, Json, $$$"""{"metadata":{"name":"large"},"data":{"a":"{{{new string('x', 600_000)}}}"}}""");
        await MakeAsync("small");
        _client.DefaultRequestHeaders.AcceptEncoding.ParseAdd("gzip");

        var (list, one) = (await AskAsync("GET", Maps, Only), await AskAsync("GET", Maps + "/large", Only));

        Assert.True(list.WasCompressed && one.WasCompressed);
        Assert.Equal(["large", "small"], list.Body.Names());
        Assert.Equal(600_000, one.Body.GetProperty("data").GetProperty("a").GetString()!.Length);
    }

    [Fact]
    public async Task Writes_subresources_reviews_and_errors_are_answered_in_protobuf()
    {
        const string Controllers = "/api/v1/namespaces/default/replicationcontrollers";
        const string Controller = """{"metadata":{"name":"a"},"spec":{"replicas":0,"template":{"metadata":{"labels":{"a":"b"}},"spec":{"containers":[{"name":"c","image":"i"}]}}}}""";
        (string Method, string Path, string Accept, string? Body, int Code, string Kind)[] steps =
        [
            ("POST", Controllers, Only, Controller, 201, "ReplicationController"),
            ("POST", Controllers, Only, Controller, 409, "Status"),
            ("PUT", Controllers + "/a", Metadata, Controller, 200, "PartialObjectMetadata"),
            ("GET", Controllers + "/a", Metadata, null, 200, "PartialObjectMetadata"),
            ("GET", Controllers + "/a/scale", Only, null, 200, "Scale"),
            ("POST", Maps, Only, """{"metadata":{"name":"No Name"}}""", 422, "Status"),
            ("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", Only, """{"kind":"SelfSubjectReview","apiVersion":"authentication.k8s.io/v1"}""", 201, "SelfSubjectReview"),
            ("DELETE", Controllers + "/a?propagationPolicy=Background", Only, null, 200, "Status"),
        ];
        foreach (var (method, path, accept, body, code, kind) in steps)
        {
            var answer = await AskAsync(method, path, accept, body);
            Assert.Equal((path, code, Only, kind), (path, answer.Code, answer.Type, answer.Kind));
        }
    }

    [Fact]
    public async Task Of_custom_resources_only_the_metadata_is_in_protobuf()
    {
        const string Things = "/apis/example.com/v1/things";
        const string Thing = """{"apiVersion":"example.com/v1","kind":"Thing","metadata":{"name":"a"}}""";
        await AskAsync("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", Only, """
            {"metadata":{"name":"things.example.com"},"spec":{"group":"example.com","scope":"Cluster","names":{"plural":"things","kind":"Thing"},
             "versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}
            """);
        await Eventually.HoldsAsync(async () => (await AskAsync("GET", Things, Json)).Code == 200, "the resource is served");

        Assert.Equal(406, (await AskAsync("POST", Things, Only, Thing)).Code);
        var made = await AskAsync("POST", Things, Both, Thing);
        Assert.Equal((201, Json), (made.Code, made.Type));
        Assert.Equal(406, (await AskAsync("GET", Things, Only)).Code);
        Assert.Equal(Json, (await AskAsync("GET", Things, Both)).Type);
        var partial = await AskAsync("GET", Things, MetadataList);
        Assert.Equal((Only, "a"), (partial.Type, partial.Body.Names().Single()));
    }

    [Theory]
    [InlineData(Both, "ConfigMap")]
    [InlineData(Metadata, "PartialObjectMetadata")]
    public async Task A_watch_has_frames_for_what_is_there_a_bookmark_and_every_change(string accept, string kind)
    {
        await MakeAsync("a");
        using var watch = await WatchAsync("sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan", accept);
        Assert.Equal("watch", watch.Content.Headers.ContentType!.Parameters.Single(p => p.Name == "stream").Value);
        await MakeAsync("b");
        await AskAsync("PUT", Maps + "/b", Json, """{"metadata":{"name":"b","labels":{"a":"b"}}}""");
        await AskAsync("DELETE", Maps + "/b", Json);

        var events = new List<(string Type, JsonElement Object)>();
        while (events.Count < 5)
        {
            events.Add(await NextAsync(watch));
        }

        Assert.Equal(["ADDED a", "BOOKMARK ", "ADDED b", "MODIFIED b", "DELETED b"], events.Select(e => $"{e.Type} {e.Object.Name()}"));
        Assert.All(events, e => Assert.Equal(kind, e.Object.GetProperty("kind").GetString()));
        Assert.Equal("true", events[1].Object.GetProperty("metadata").GetProperty("annotations").GetProperty("k8s.io/initial-events-end").GetString());
        Assert.NotEqual(events[3].Object.Version(), events[4].Object.Version());
    }

    [Fact]
    public async Task An_object_with_a_field_of_a_later_version_is_answered_in_json_and_never_without_it()
    {
        using var watch = await WatchAsync("", Both);
        var later = """{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"later","namespace":"kube-node-lease"},"novelty":1}"""u8.ToArray();
        await _store.CommitAsync(new Transaction([], [Operation.Put("/registry/configmaps/kube-node-lease/later", later)]), Cancelled);

        var (type, status) = await NextAsync(watch);
        Assert.Equal(("ERROR", 500), (type, status.GetProperty("code").GetInt32()));
        Assert.Equal(0, await (await watch.Content.ReadAsStreamAsync(Cancelled)).ReadAsync(new byte[1], Cancelled));
        using var again = await WatchAsync("", Both);
        Assert.Equal(Json, again.Content.Headers.ContentType!.MediaType);
        foreach (var path in new[] { Maps, Maps + "/later" })
        {
            var answer = await AskAsync("GET", path, Both);
            Assert.Equal(Json, answer.Type);
            Assert.Contains("novelty", answer.Body.ToString(), StringComparison.Ordinal);
            Assert.Equal(406, (await AskAsync("GET", path, Only)).Code);
        }

        // What cannot be answered is not done.
        const string Account = "/api/v1/namespaces/kube-node-lease/serviceaccounts/later";
        var account = """{"kind":"ServiceAccount","apiVersion":"v1","metadata":{"name":"later","namespace":"kube-node-lease"},"novelty":1}"""u8.ToArray();
        await _store.CommitAsync(new Transaction([], [Operation.Put("/registry/serviceaccounts/kube-node-lease/later", account)]), Cancelled);
        foreach (var (deleted, kept) in new[] { (Maps, Maps + "/later"), (Account, Account) })
        {
            Assert.Equal(406, (await AskAsync("DELETE", deleted, Only)).Code);
            Assert.Equal(200, (await AskAsync("GET", kept, Json)).Code);
        }

        Assert.Equal("Status", (await AskAsync("DELETE", Maps + "/later", Only)).Kind);
        Assert.Equal(404, (await AskAsync("GET", Maps + "/later", Json)).Code);
    }

    [Fact]
    public async Task What_cannot_be_had_is_refused_in_the_words_of_Kubernetes()
    {
        Assert.EndsWith(Only, await MessageAsync("GET", Maps + "/a", "text/html", "406: Not Acceptable"), StringComparison.Ordinal);
        Assert.EndsWith(";stream=watch", await MessageAsync("GET", Maps, "text/html", "406: Not Acceptable"), StringComparison.Ordinal);
        await MessageAsync("GET", "/apis", Json + ";g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList", "only the following media types");
        await MessageAsync("PATCH", Maps + "/a", Json, "415: Unsupported Media Type");
        await MessageAsync("GET", Maps + "?continue=x", Json, "invalid continue token: continue key is not valid: illegal base64 data at input byte 0");
        await MessageAsync("GET", Maps + "/a?limit=x", Json, "configmaps \"a\" not found");
        Assert.Contains(@"""\x01\\u0001""", await MessageAsync("POST", Maps + "?fieldManager=%01%5Cu0001", Json, "CreateOptions"), StringComparison.Ordinal);

        async Task<string> MessageAsync(string method, string path, string accept, string start)
        {
            var message = (await AskAsync(method, path, accept, method == "GET" ? null : "{}")).Body.GetProperty("message").GetString()!;
            Assert.StartsWith(start, message, StringComparison.Ordinal);
            return message;
        }
    }

    private async Task MakeAsync(params string[] names)
    {
        foreach (var name in names)
        {
            Assert.Equal(201, (await AskAsync("POST", Maps, Json, $$$"""{"metadata":{"name":"{{{name}}}"}}""")).Code);
        }
    }

    private async Task<HttpResponseMessage> SendAsync(string method, string path, string accept, string? body)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), path) { Content = body is null ? null : new StringContent(body, Encoding.UTF8, Json) };
        request.Headers.TryAddWithoutValidation("Accept", accept);
        return await _client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancelled);
    }

    private async Task<Reply> AskAsync(string method, string path, string accept, string? body = null)
    {
        using var response = await SendAsync(method, path, accept, body);
        var isCompressed = response.Content.Headers.ContentEncoding.Contains("gzip");
        var sent = await response.Content.ReadAsStreamAsync(Cancelled);
        await using var plain = isCompressed ? new GZipStream(sent, CompressionMode.Decompress) : sent;
        using var bytes = new MemoryStream();
        await plain.CopyToAsync(bytes, Cancelled);
        var type = response.Content.Headers.ContentType!.MediaType!;
        var json = type == Only ? ProtobufDecoder.ToJson(bytes.ToArray()) : type == Json ? bytes.ToArray() : "{}"u8.ToArray();
        return new Reply((int)response.StatusCode, type, JsonElement.Parse(json), isCompressed);
    }

    private async Task<HttpResponseMessage> WatchAsync(string query, string accept)
    {
        var response = await SendAsync("GET", $"{Maps}?watch=true&{query}", accept, null);
        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        return response;
    }

    private static async Task<(string Type, JsonElement Object)> NextAsync(HttpResponseMessage watch)
    {
        var stream = await watch.Content.ReadAsStreamAsync(Cancelled);
        var length = new byte[4];
        await stream.ReadExactlyAsync(length, Cancelled);
        var frame = new byte[BinaryPrimitives.ReadInt32BigEndian(length)];
        await stream.ReadExactlyAsync(frame, Cancelled);
        var fields = new WireReader(frame);
        Assert.True(fields.Read() && fields.Number == 1);
        var type = Encoding.UTF8.GetString(fields.Bytes);
        Assert.True(fields.Read() && fields.Number == 2);
        var extension = new WireReader(fields.Bytes);
        Assert.True(extension.Read() && extension.Number == 1 && !fields.Read());
        return (type, JsonElement.Parse(ProtobufDecoder.ToJson(extension.Bytes)));
    }

    private sealed record Reply(int Code, string Type, JsonElement Body, bool WasCompressed)
    {
        public string? Kind => Body.GetProperty("kind").GetString();
    }
}
