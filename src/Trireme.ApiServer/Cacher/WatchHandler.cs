using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Tables;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// Answers watches: a frame per event whose object's bytes are shared with every other watcher; events that are ready together are sent together.
/// </summary>
internal sealed class WatchHandler(CacheReads reads, TimeProvider time, Random random)
{
    /// <summary>Without a timeout of the client's a watch lives this long, or up to twice as long, so that watches spread over servers again.</summary>
    private static readonly TimeSpan s_timeoutMin = TimeSpan.FromMinutes(30);

    private readonly Lock _lock = new(); // guards the Random

    public async Task HandleAsync(HttpContext http, WatchCache cache, RequestInfo info, TableWriter tables)
    {
        var context = RequestContext.Of(http);
        var options = ReadOptions.Parse(http.Request.Query, watch: true);
        var filter = ObjectFilter.Create(cache.Resource, info);
        var format = ResponseFormat.Negotiate(http.Request, hasMessage: !cache.Resource.Definition.IsCustom, isStream: true);
        var protobuf = cache.Resource.HadObjectWithoutMessage && format.TakesJson ? null : ProtobufShape.For(format, cache.Resource);
        using var writer = protobuf is null
            ? new ShapeWriter(http, format, cache.Resource, tables, time)
            : null;
        IWatchFrames frames = protobuf is null ? new JsonFrames(writer!) : new ProtobufFrames(protobuf);
        await WaitForStartAsync(http, cache, options);

        http.Response.ContentType = frames.ContentType;
        http.Features.Get<Microsoft.AspNetCore.Server.Kestrel.Core.Features.IHttpMinResponseDataRateFeature>()?.MinDataRate = null;
        await using var body = new ResponseBody(http.Response.BodyWriter, compress: false, http.RequestAborted) { Stalled = (time, http.Abort) };
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, context.Draining);
        using var timeout = new CancellationTokenSource(
            options.Timeout ?? DrawTimeout(), time);

        if (Open(cache, filter, options, out var snapshot, out var revision) is not { } watcher)
        {
            frames.WriteError(body, ApiStatus.TooOldResourceVersion(options.Revision.Value, cache.Read().Revision.Value));
            await body.FlushAsync(http.RequestAborted);
            return;
        }

        watcher.Abandoned = http.Abort;
        using (watcher)
        await using (ending.Token.UnsafeRegister(static state => ((CacheWatcher)state!).Stop(), watcher))
        await using (timeout.Token.UnsafeRegister(static state => ((CacheWatcher)state!).Stop(), watcher))
        {
            if (snapshot is not null
                && !await WriteInitialAsync(http, body, frames, filter.Candidates(snapshot.Range(cache.Resource.PrefixOf(info.Namespace))), filter))
            {
                return;
            }

            if (options is { SendInitialEvents: true, AllowWatchBookmarks: true })
            {
                frames.WriteBookmark(body, revision, initialEventsEnd: true);
            }

            // Also without a first event the client must learn now that its watch stands.
            if (await body.FlushAsync(http.RequestAborted))
            {
                context.ReleaseSlot();
                cache.Pace.Enter();
                try
                {
                    await StreamAsync(http, body, frames, watcher, cache.Pace);
                }
                finally
                {
                    cache.Pace.Leave();
                }
            }
        }
    }

    private TimeSpan DrawTimeout()
    {
        lock (_lock)
        {
            return s_timeoutMin + (s_timeoutMin * random.NextDouble());
        }
    }

    /// <summary>Opens the watch where the client asked; null when history does not reach back that far.</summary>
    private static CacheWatcher? Open(
        WatchCache cache, ObjectFilter filter, ReadOptions options, out ObjectSnapshot? snapshot, out Revision revision)
    {
        snapshot = null;
        revision = options.Revision;
        var fromNow = options.Match is VersionMatch.Consistent or VersionMatch.Any;
        if (!fromNow && options.SendInitialEvents != true)
        {
            return cache.Watch(filter, options.Revision, options.AllowWatchBookmarks);
        }

        (var watcher, var now, revision) = cache.WatchFromNow(filter, options.AllowWatchBookmarks);

        // Without sendInitialEvents a watch from no particular version begins with what there is, as it always has.
        snapshot = options.SendInitialEvents == false ? null : now;
        return watcher;
    }

    private async Task WaitForStartAsync(HttpContext http, WatchCache cache, ReadOptions options)
    {
        // A watch from a given version may begin before that version is here: events up to it are not sent.
        var match = options.Match == VersionMatch.NotOlderThan && options.SendInitialEvents != true ? VersionMatch.Any : options.Match;
        await reads.WaitAsync(http, cache, match, options.Revision, http.RequestAborted);
    }

    private static async Task<bool> WriteInitialAsync(
        HttpContext http, ResponseBody body, IWatchFrames frames, ObjectRange range, ObjectFilter filter)
    {
        foreach (var entry in range)
        {
            if (!filter.Matches(entry))
            {
                continue;
            }

            if (!frames.TryWriteEvent(body, WatchEventType.Added, entry, change: null) || !await body.FlushIfDueAsync(http.RequestAborted))
            {
                return false;
            }
        }

        return true;
    }

    private static async Task StreamAsync(HttpContext http, ResponseBody body, IWatchFrames frames, CacheWatcher watcher, WatchPace pace)
    {
        do
        {
            await pace.WaitAsync();
            var wrote = false;
            while (watcher.TryRead(out var next))
            {
                if (next.Type == WatchEventType.Bookmark)
                {
                    frames.WriteBookmark(body, next.Revision, initialEventsEnd: false);
                }
                else if (!frames.TryWriteEvent(body, next.Type, next.Object, next.Event))
                {
                    return;
                }

                wrote = true;
                if (!await body.FlushIfDueAsync(http.RequestAborted))
                {
                    return;
                }
            }

            if (wrote && !await body.FlushAsync(http.RequestAborted))
            {
                return;
            }
        }
        while (await watcher.WaitAsync());
    }
}
