using System.Text;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Selectors;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>Cached objects in Protobuf, whole or their metadata. They are encoded for each answer: the cache holds JSON only.</summary>
internal sealed class ProtobufShape
{
    private const int ItemsNumber = 2;

    private readonly CachedResource _resource;
    private readonly ProtobufKind _kind;
    private readonly ProtobufKind _listKind;

    private ProtobufShape(CachedResource resource, bool isMetadata, ProtobufKind kind, ProtobufKind listKind) =>
        (_resource, IsMetadata, _kind, _listKind) = (resource, isMetadata, kind, listKind);

    /// <summary>Whether objects are sent as PartialObjectMetadata.</summary>
    public bool IsMetadata { get; }

    /// <summary>The shape that the client wants; null when it wants JSON, or the facts do not know the kind.</summary>
    public static ProtobufShape? For(ResponseFormat format, CachedResource resource)
    {
        if (format.Protobuf is not { } shape)
        {
            return null;
        }

        var isMetadata = shape == ResponseShape.PartialObjectMetadata;
        var (version, kind, listKind) = isMetadata
            ? ("meta.k8s.io/v1", "PartialObjectMetadata", "PartialObjectMetadataList")
            : (resource.Definition.ApiVersion, resource.Definition.Kind, resource.Definition.ListKind);
        return ProtobufKind.Find(version, kind) is { } one && ProtobufKind.Find(version, listKind) is { } many ? new ProtobufShape(resource, isMetadata, one, many) : null;
    }

    /// <summary>An object in its envelope; null when its message cannot say what its JSON says.</summary>
    public byte[]? Encode(CacheEntry entry)
    {
        using var wire = new WireWriter();
        return TryWrite(wire, entry) ? wire.Written.ToArray() : null;
    }

    /// <summary>Writes what <see cref="Encode"/> gives; false in place of null.</summary>
    public bool TryWrite(WireWriter wire, CacheEntry entry) => Noted(_kind.TryWrite(wire, JsonOf(entry), IsMetadata));

    /// <summary>The object of a bookmark in its envelope.</summary>
    public byte[] Bookmark(Revision revision, bool initialEventsEnd) =>
        _kind.Encode(Encoding.UTF8.GetBytes(ShapeWriter.BookmarkMetadata(revision, initialEventsEnd)), isMetadata: true)!;

    /// <summary>Answers with a list, one item at a time. Its length comes first, so <paramref name="items"/> are gone through twice.</summary>
    /// <returns>False when an item has no message: nothing has been sent then.</returns>
    public async Task<bool> TryWriteListAsync(HttpContext http, IEnumerable<CacheEntry> items, Revision revision, string? continueToken, long? remaining, ShardSelector? shard = null)
    {
        using var wire = new WireWriter();
        if (Measure(wire, items, http.RequestAborted) is not { } itemsLength)
        {
            return false;
        }

        wire.Clear();
        _listKind.TryWriteMessage(wire, Encoding.UTF8.GetBytes(ShapeWriter.ListMetadata(revision, continueToken, remaining, shard)), isMetadata: true);
        var metadata = wire.Written.ToArray();
        wire.Clear();
        _listKind.WriteHead(wire, metadata.Length + itemsLength);
        wire.Raw(metadata);

        var compress = Compression.Begin(http, wire.Length + itemsLength);
        http.Response.ContentType = ProtobufDecoder.MediaType;
        http.Response.ContentLength = compress ? null : wire.Length + itemsLength;
        await using var body = new ResponseBody(http.Response.BodyWriter, compress, http.RequestAborted);
        body.Write(wire.Written);
        foreach (var entry in items)
        {
            wire.Clear();
            var begun = wire.Begin(ItemsNumber);
            _kind.TryWriteMessage(wire, JsonOf(entry), IsMetadata);
            wire.End(begun);
            body.Write(wire.Written);
            if (!await body.FlushIfDueAsync(http.RequestAborted))
            {
                break;
            }
        }

        return true;
    }

    private long? Measure(WireWriter wire, IEnumerable<CacheEntry> items, CancellationToken cancellationToken)
    {
        long total = 0;
        foreach (var entry in items)
        {
            var length = IsMetadata ? 0 : entry.ProtobufLength;
            if (length == 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
                wire.Clear();
                if (!Noted(_kind.TryWriteMessage(wire, JsonOf(entry), IsMetadata)))
                {
                    return null;
                }

                length = wire.Length;
                if (!IsMetadata)
                {
                    entry.ProtobufLength = length;
                }
            }

            total += WireWriter.SizeOfField(length);
        }

        return total;
    }

    private ReadOnlySpan<byte> JsonOf(CacheEntry entry) => IsMetadata ? entry.Metadata : entry.Utf8;

    private bool Noted(bool isCovered)
    {
        if (!isCovered)
        {
            _resource.HadObjectWithoutMessage = true;
        }

        return isCovered;
    }
}
