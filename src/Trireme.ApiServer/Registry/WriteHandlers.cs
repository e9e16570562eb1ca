using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Cacher;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;

namespace Trireme.ApiServer.Registry;

/// <summary>Answers create, update, patch, delete and deletecollection of the objects themselves and of subresources that are parts of them.</summary>
internal sealed class WriteHandlers(ResourceStore store, CacheReads reads, TimeProvider time)
{
    private const int DeleteWorkers = 8;

    private readonly ChangeReader _changes = new(time);

    public async Task CreateAsync(WriteRequest request)
    {
        var (obj, duplicates) = await RequestBody.ReadAsync(request);
        var definition = request.Resource.Definition;
        RequestBody.CheckKind(obj, definition.ApiVersion, definition.Kind);
        ObjectRules.CheckSchema(request, obj, duplicates);
        RequestBody.CheckNamespace(request, obj);
        var created = await store.CreateAsync(request, obj);
        Failpoints.Reach(Moment.BeforeAnswer, request.Namespace);
        await ObjectResponse.WriteAsync(request.Http, created, request.Resource.Definition.IsCustom);
    }

    /// <summary>Answers updates and patches, which differ only in how they say what they want.</summary>
    public async Task ChangeAsync(WriteRequest request)
    {
        var change = await _changes.ReadAsync(request);
        var written = await store.UpdateAsync(request, request.Info.Name, request.Format.TakesJson ? change : AnswerableAsync);
        Failpoints.Reach(Moment.BeforeAnswer, request.Namespace);
        await ObjectResponse.WriteAsync(request.Http, written, request.Resource.Definition.IsCustom);

        async ValueTask<ApiDocument> AnswerableAsync(ApiDocument? newest)
        {
            var changed = await change(newest);
            ObjectResponse.DemandAnswerable(request.Format, changed);
            return changed;
        }
    }

    public async Task DeleteAsync(WriteRequest request)
    {
        var options = await DeleteOptions.ReadAsync(request.Http);
        var (obj, deleted) = await store.DeleteAsync(request, request.Info.Name, options, request.Format.TakesJson ? null : (_, marked) =>
        {
            if (marked.Metadata.IsTerminating || request.Resource.Definition.ReturnsDeletedObject)
            {
                ObjectResponse.DemandAnswerable(request.Format, marked);
            }

            return new([]);
        });
        if (request.Resource.Definition is { Group: "batch", Kind: "Job" } && options.PropagationPolicy is null)
        {
            request.Warn("child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress this warning");
        }

        if (deleted && !request.Resource.Definition.ReturnsDeletedObject)
        {
            await ObjectResponse.WriteAsync(
                request.Http, ApiStatus.Deleted(request.Resource.Definition.GroupResource, request.Info.Name, obj.Metadata.Uid));
            return;
        }

        await ObjectResponse.WriteAsync(request.Http, obj, StatusCodes.Status200OK, request.Resource.Definition.IsCustom);
    }

    public async Task DeleteCollectionAsync(WriteRequest request)
    {
        var options = await DeleteOptions.ReadAsync(request.Http);
        var cache = request.Resource.Cache;
        var filter = ObjectFilter.Create(cache.Resource, request.Info);
        var page = ReadOptions.Parse(request.Http.Request.Query, watch: false);
        var start = page.Continue.Length == 0 ? null
            : ContinueToken.TryDecode(page.Continue, out var token, out var error) ? cache.Resource.Prefix + token.Start
            : throw new ApiStatusException(ApiStatus.BadRequest("invalid continue token: " + error));
        await reads.WaitAsync(request.Http, cache, VersionMatch.Consistent, default, request.Cancelled);
        var (snapshot, revision) = cache.Read();
        var selected = new List<CacheEntry>();
        foreach (var entry in snapshot.Range(cache.Resource.PrefixOf(request.Info.Namespace), start))
        {
            if (filter.Matches(entry))
            {
                selected.Add(entry);
            }
        }

        var (next, remaining) = ((string?)null, (long?)null);
        if (page.Limit > 0 && selected.Count > page.Limit)
        {
            (next, remaining) = (new ContinueToken(revision, selected[page.Limit - 1].Key[cache.Resource.Prefix.Length..] + '\0').Encode(), filter.MatchesAll ? selected.Count - page.Limit : null);
            selected = selected[..page.Limit];
        }

        // What cannot be answered must not be done.
        var protobuf = ProtobufShape.For(request.Format, cache.Resource);
        var isProtobuf = protobuf is not null && selected.TrueForAll(entry => protobuf.Encode(entry) is not null);
        using var json = isProtobuf ? null : new ShapeWriter(request.Http, request.Format, cache.Resource, request.Resource.Tables, time, isList: true);

        var parallel = new ParallelOptions { MaxDegreeOfParallelism = DeleteWorkers, CancellationToken = request.Cancelled };
        await Parallel.ForEachAsync(selected, parallel, async (entry, _) =>
        {
            try
            {
                await store.DeleteAsync(request.Of(entry.Namespace), entry.Name, options with { Uid = UidOf(entry) });
            }
            catch (ApiStatusException e) when (e.Status.Code is 404 or 409 && e.Status.Reason is "NotFound" or "Conflict")
            {
                // Deleted, or deleted and made again, by somebody else meanwhile.
            }
        });
        await (json is null ? protobuf!.TryWriteListAsync(request.Http, selected, revision, next, remaining) : WriteDeletedAsync(request, json, selected, json.ListHead(revision, next, remaining)));
    }

    /// <summary>Answers with what was deleted, copied from the cached bytes: a namespace may hold more than the server has memory for.</summary>
    private static async Task WriteDeletedAsync(WriteRequest request, ShapeWriter writer, List<CacheEntry> deleted, byte[] head)
    {
        var http = request.Http;
        http.Response.ContentType = JsonAnswer.ContentType;
        await using var body = new ResponseBody(http.Response.BodyWriter, compress: false, request.Cancelled);
        body.Write(head);
        for (var i = 0; i < deleted.Count; i++)
        {
            body.Write(i > 0 ? ","u8 : []);
            writer.WriteItem(body, deleted[i]);
            if (!await body.FlushIfDueAsync(request.Cancelled))
            {
                return;
            }
        }

        body.Write(ShapeWriter.ListTail);
    }

    private static string? UidOf(CacheEntry entry) => ObjectScanner.GetString(entry.Utf8, "metadata", "uid");
}
