using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Schema;
using Trireme.ApiServer.Cacher;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.Tests.Cacher;

public sealed class WatchCacheEventTests
{
    private static readonly CachedResource s_pods = new(BuiltInResources.Get("v1", "Pod"), "/registry/");

    [Fact]
    public void An_event_is_encoded_once_for_each_form_in_which_watchers_see_it()
    {
        var indexer = new ObjectIndexer([]);
        CacheEntry Version(string app, long revision) => indexer.Read(CacheHarness.Key("a"), "default", "a", CacheHarness.Pod("a", labels: $"\"app\":\"{app}\""), new Revision(revision));
        var change = new WatchCacheEvent(Version("new", 10), Version("old", 9), new Revision(10));
        byte[][] Forms() => [.. new[] { "", ";as=PartialObjectMetadata;g=meta.k8s.io;v=v1" }.SelectMany(s => new[] { change.Current!, change.GoneForm }.Select(e => change.Encoded(Shape(s), e)!))];

        var first = Forms();

        Assert.All(first.Zip(Forms()), pair => Assert.Same(pair.First, pair.Second));
        Assert.Equal(
            ["Pod new 10", "Pod old 10", "PartialObjectMetadata new 10", "PartialObjectMetadata old 10"],
            first.Select(bytes => JsonElement.Parse(ProtobufDecoder.ToJson(bytes)))
                .Select(o => $"{o.GetProperty("kind")} {o.GetProperty("metadata").GetProperty("labels").GetProperty("app")} {o.Version()}"));
    }

    private static ProtobufShape Shape(string parameters)
    {
        var http = new DefaultHttpContext();
        http.Request.Headers.Accept = ProtobufDecoder.MediaType + parameters;
        return ProtobufShape.For(ResponseFormat.Negotiate(http.Request, hasMessage: true), s_pods)!;
    }
}
