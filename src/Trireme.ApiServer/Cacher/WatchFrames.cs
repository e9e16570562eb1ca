using System.Buffers.Binary;
using Trireme.Api;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>Writes the events of one watch in one encoding.</summary>
internal interface IWatchFrames
{
    /// <summary>The media type of the stream.</summary>
    string ContentType { get; }

    /// <summary>Writes that an object was added, changed or deleted.</summary>
    /// <param name="body">The stream.</param>
    /// <param name="type">What happened.</param>
    /// <param name="entry">The object.</param>
    /// <param name="change">What other watchers are told too; null for an object that was there when the watch began.</param>
    /// <returns>False when an error was written instead, with which the watch must end.</returns>
    bool TryWriteEvent(ResponseBody body, WatchEventType type, CacheEntry entry, WatchCacheEvent? change);

    /// <summary>Writes how far the watch has come.</summary>
    void WriteBookmark(ResponseBody body, Revision revision, bool initialEventsEnd);

    /// <summary>Writes why the watch ends.</summary>
    void WriteError(ResponseBody body, ApiStatus status);
}

/// <summary>A line of JSON for each event.</summary>
internal sealed class JsonFrames(ShapeWriter writer) : IWatchFrames
{
    public string ContentType => JsonAnswer.ContentType;

    public bool TryWriteEvent(ResponseBody body, WatchEventType type, CacheEntry entry, WatchCacheEvent? change)
    {
        body.Write(type switch
        {
            WatchEventType.Added => "{\"type\":\"ADDED\",\"object\":"u8,
            WatchEventType.Modified => "{\"type\":\"MODIFIED\",\"object\":"u8,
            _ => "{\"type\":\"DELETED\",\"object\":"u8,
        });
        writer.WriteSingle(body, entry);
        body.Write("}\n"u8);
        return true;
    }

    public void WriteBookmark(ResponseBody body, Revision revision, bool initialEventsEnd)
    {
        body.Write("{\"type\":\"BOOKMARK\",\"object\":"u8);
        writer.WriteBookmark(body, revision, initialEventsEnd);
        body.Write("}\n"u8);
    }

    public void WriteError(ResponseBody body, ApiStatus status)
    {
        body.Write("{\"type\":\"ERROR\",\"object\":"u8);
        body.Write(status.ToUtf8());
        body.Write("}\n"u8);
    }
}

/// <summary>For each event four bytes of length and a <c>WatchEvent</c>, which has no envelope itself while its object has one.</summary>
internal sealed class ProtobufFrames(ProtobufShape shape) : IWatchFrames
{
    public string ContentType => ProtobufDecoder.StreamMediaType;

    public bool TryWriteEvent(ResponseBody body, WatchEventType type, CacheEntry entry, WatchCacheEvent? change)
    {
        var name = type switch
        {
            WatchEventType.Added => "ADDED"u8,
            WatchEventType.Modified => "MODIFIED"u8,
            _ => "DELETED"u8,
        };
        if (change is null)
        {
            using var wire = new WireWriter();
            if (shape.TryWrite(wire, entry))
            {
                Write(body, name, wire.Written);
                return true;
            }
        }
        else if (change.Encoded(shape, entry) is { } shared)
        {
            Write(body, name, shared);
            return true;
        }

        // A stream cannot change its encoding. The client comes again, and gets JSON then.
        WriteError(body, ApiStatus.InternalError($"object \"{entry.Name}\" cannot be encoded to a protobuf message: watch again, and accept {JsonAnswer.ContentType}"));
        return false;
    }

    public void WriteBookmark(ResponseBody body, Revision revision, bool initialEventsEnd) => Write(body, "BOOKMARK"u8, shape.Bookmark(revision, initialEventsEnd));

    public void WriteError(ResponseBody body, ApiStatus status) => Write(body, "ERROR"u8, ProtobufAnswer.Encode(status.ToUtf8()));

    private static void Write(ResponseBody body, ReadOnlySpan<byte> type, ReadOnlySpan<byte> encoded)
    {
        Span<byte> head = stackalloc byte[64];
        var length = sizeof(int);
        length += WireWriter.WriteHead(head[length..], 1, type.Length);
        type.CopyTo(head[length..]);
        length += type.Length;

        // The object is a RawExtension: a message around the bytes.
        length += WireWriter.WriteHead(head[length..], 2, WireWriter.SizeOfField(encoded.Length));
        length += WireWriter.WriteHead(head[length..], 1, encoded.Length);
        BinaryPrimitives.WriteInt32BigEndian(head, length - sizeof(int) + encoded.Length);
        body.Write(head[..length]);
        body.Write(encoded);
    }
}
