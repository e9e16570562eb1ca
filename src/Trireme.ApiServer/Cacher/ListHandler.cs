using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Tables;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// Answers lists by copying the cached bytes of the objects that match: nothing is parsed and nothing is allocated per object.
/// Who wants Protobuf is left to <see cref="ProtobufShape"/>.
/// </summary>
internal sealed class ListHandler(CacheReads reads, TimeProvider time, long serverId)
{
    public async Task HandleAsync(HttpContext http, WatchCache cache, RequestInfo info, TableWriter tables)
    {
        var options = ReadOptions.Parse(http.Request.Query, watch: false);
        var filter = ObjectFilter.Create(cache.Resource, info);
        var format = ResponseFormat.Negotiate(http.Request, hasMessage: !cache.Resource.Definition.IsCustom, isCollection: true).Fitting(cache.Resource.Definition, isList: true);
        var (snapshot, revision, start) = await SelectAsync(http, cache, options);
        CacheReads.WarnOfUnreadable(http, cache, info.Namespace);

        // Whatever the cache has comes in one piece: an informer's next page might go to a server that is behind.
        var limit = options is { Match: VersionMatch.Any, Continue: "" } ? 0 : options.Limit;
        var range = filter.Candidates(snapshot.Range(cache.Resource.PrefixOf(info.Namespace), start));
        if (ProtobufShape.For(format, cache.Resource) is { } protobuf)
        {
            var counted = Page.Measure(range, filter, limit, null);
            var token = ContinueAfter(counted, cache, snapshot, revision);
            if (await protobuf.TryWriteListAsync(http, Matching(range, filter).Take(counted.Count), revision, token, filter.MatchesAll ? counted.Remaining : null, filter.Shard))
            {
                return;
            }
        }

        var shape = format.Json();
        using var writer = new ShapeWriter(http, format, cache.Resource, tables, time, isList: true);
        var page = Page.Measure(range, filter, limit, writer);
        var head = writer.ListHead(revision, ContinueAfter(page, cache, snapshot, revision), filter.MatchesAll ? page.Remaining : null, filter.Shard);
        var length = page.Utf8Length + head.Length + Math.Max(page.Count - 1, 0) + ShapeWriter.ListTail.Length;
        var compress = Compression.Begin(http, shape == ResponseShape.Table ? page.Count * 512L : length);
        http.Response.ContentType = JsonAnswer.ContentType;
        if (!compress && shape != ResponseShape.Table)
        {
            http.Response.ContentLength = length;
        }

        await WriteAsync(http, range, filter, page.Count, head, writer, compress);
    }

    /// <summary>The token of the next page, for which the state is kept; null after the last.</summary>
    private string? ContinueAfter(Page page, WatchCache cache, ObjectSnapshot snapshot, Revision revision)
    {
        if (!page.More)
        {
            return null;
        }

        cache.Pin(revision, snapshot);
        return ContinueToken.Issue(revision, page.LastKey![cache.Resource.Prefix.Length..] + '\0', serverId, time).Encode();
    }

    private static IEnumerable<CacheEntry> Matching(ObjectRange range, ObjectFilter filter)
    {
        foreach (var entry in range)
        {
            if (filter.Matches(entry))
            {
                yield return entry;
            }
        }
    }

    /// <summary>The state to list, and the key to start from when the list is a continuation.</summary>
    private async Task<(ObjectSnapshot Snapshot, Revision Revision, string? Start)> SelectAsync(
        HttpContext http, WatchCache cache, ReadOptions options)
    {
        if (options.Continue.Length > 0)
        {
            return await ContinueAsync(http, cache, options);
        }

        await reads.WaitAsync(http, cache, options.Match, options.Revision, http.RequestAborted);
        if (options.Match != VersionMatch.Exact)
        {
            var (newest, revision) = cache.Read();
            return (newest, revision, null);
        }

        try
        {
            return (await reads.ReadAtAsync(cache, options.Revision, http.RequestAborted), options.Revision, null);
        }
        catch (StoreCompactedException)
        {
            throw new ApiStatusException(ApiStatus.Expired("The resourceVersion for the provided list is too old."));
        }
    }

    private async Task<(ObjectSnapshot Snapshot, Revision Revision, string? Start)> ContinueAsync(
        HttpContext http, WatchCache cache, ReadOptions options)
    {
        if (!ContinueToken.TryDecode(options.Continue, out var token, out var error))
        {
            throw new ApiStatusException(ApiStatus.BadRequest("invalid continue token: " + error));
        }

        var start = cache.Resource.Prefix + token.Start;
        if (token.Revision is not { } revision)
        {
            await reads.WaitAsync(http, cache, VersionMatch.Consistent, default, http.RequestAborted);
            var (newest, newestRevision) = cache.Read();
            return (newest, newestRevision, start);
        }

        if (token.HasExpired(serverId, time))
        {
            throw Expired(token);
        }

        try
        {
            await reads.WaitAsync(http, cache, VersionMatch.Exact, revision, http.RequestAborted);
            return (await reads.ReadAtAsync(cache, revision, http.RequestAborted), revision, start);
        }
        catch (StoreCompactedException)
        {
            throw Expired(token);
        }
    }

    private static ApiStatusException Expired(ContinueToken token) => new(ApiStatus.Expired(
        "The provided continue parameter is too old to display a consistent list result. You can start a new list without "
        + "the continue parameter, or use the continue token in this response to retrieve the remainder of the results. "
        + "Continuing with the provided token results in an inconsistent list - objects that were created, modified, or deleted "
        + "between the time the first chunk was returned and now may show up in the list.") with
    {
        Continue = (token with { Revision = null }).Encode(),
    });

    private static async Task WriteAsync(
        HttpContext http, ObjectRange range, ObjectFilter filter, int count, byte[] head, ShapeWriter writer, bool compress)
    {
        await using var body = new ResponseBody(http.Response.BodyWriter, compress, http.RequestAborted);
        body.Write(head);
        var written = 0;
        if (count > 0)
        {
            foreach (var entry in range)
            {
                if (!filter.Matches(entry))
                {
                    continue;
                }

                if (written > 0)
                {
                    body.Write(","u8);
                }

                writer.WriteItem(body, entry);
                if (!await body.FlushIfDueAsync(http.RequestAborted))
                {
                    return;
                }

                if (++written == count)
                {
                    break;
                }
            }
        }

        body.Write(ShapeWriter.ListTail);
    }

    /// <summary>How much of a range an answer holds.</summary>
    private readonly record struct Page(int Count, long Utf8Length, bool More, long Remaining, string? LastKey)
    {
        public static Page Measure(ObjectRange range, ObjectFilter filter, int limit, ShapeWriter? writer)
        {
            var count = 0;
            long bytes = 0;
            string? last = null;
            foreach (var entry in range)
            {
                if (!filter.Matches(entry))
                {
                    continue;
                }

                if (limit > 0 && count == limit)
                {
                    var total = filter.MatchesAll ? range.Measure().Count : count;
                    return new Page(count, bytes, true, total - count, last);
                }

                count++;
                bytes += writer?.LengthOf(entry) ?? 0;
                last = entry.Key;
            }

            return new Page(count, bytes, false, 0, last);
        }
    }
}
