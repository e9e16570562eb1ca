using Microsoft.AspNetCore.Http;
using Trireme.Api.Tables;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Cacher;

/// <summary>Answers a read of one object from the cache.</summary>
internal sealed class GetHandler(CacheReads reads, TimeProvider time)
{
    public async Task HandleAsync(HttpContext http, WatchCache cache, RequestInfo info, TableWriter tables)
    {
        var options = ReadOptions.Parse(http.Request.Query, watch: false, isGet: true);
        var format = ResponseFormat.Negotiate(http.Request, hasMessage: !cache.Resource.Definition.IsCustom).Fitting(cache.Resource.Definition, isList: false);
        var entry = await reads.FindAsync(http, cache, info, options.Match, options.Revision, http.RequestAborted);
        if (ProtobufShape.For(format, cache.Resource)?.Encode(entry) is { } encoded)
        {
            await ProtobufAnswer.WriteAsync(http, encoded);
            return;
        }

        using var writer = new ShapeWriter(http, format, cache.Resource, tables, time);
        http.Response.ContentType = JsonAnswer.ContentType;
        var length = writer.LengthOf(entry);
        var compress = Compression.Begin(http, length ?? 0);
        http.Response.ContentLength = compress || length is null ? null : length + 1;
        await using var body = new ResponseBody(http.Response.BodyWriter, compress, http.RequestAborted);
        writer.WriteSingle(body, entry);
        body.Write("\n"u8);
        await body.FlushAsync(http.RequestAborted);
    }
}
