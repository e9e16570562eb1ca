using System.Collections.Frozen;
using System.Text;
using Trireme.Api.Schema;

namespace Trireme.ApiServer.Protobuf;

/// <summary>A built-in kind, and the envelope in which its objects are sent: four magic bytes, apiVersion and kind, the message.</summary>
internal sealed class ProtobufKind
{
    private static readonly Lazy<FrozenDictionary<(string ApiVersion, string Kind), ProtobufKind>> s_kinds = new(Read);

    private readonly string _type;
    private readonly byte[] _typeMeta;

    private ProtobufKind(string type, string apiVersion, string kind)
    {
        using var wire = new WireWriter();
        wire.Raw(ProtobufDecoder.Magic);
        var begun = wire.Begin(1);
        wire.Bytes(1, Encoding.UTF8.GetBytes(apiVersion));
        wire.Bytes(2, Encoding.UTF8.GetBytes(kind));
        wire.End(begun);
        (_type, _typeMeta) = (type, wire.Written.ToArray());
    }

    /// <summary>The message of the kind.</summary>
    public MessageLayout Layout => field ??= MessageLayout.Of(_type);

    /// <summary>The kind of exactly this name; null when the facts have none.</summary>
    public static ProtobufKind? Find(string? apiVersion, string? kind) => s_kinds.Value.GetValueOrDefault((apiVersion ?? "", kind ?? ""));

    /// <summary>Writes all that comes before a message of so many bytes.</summary>
    public void WriteHead(WireWriter wire, long length)
    {
        wire.Raw(_typeMeta);
        wire.Head(2, length);
    }

    /// <summary>Writes the message of an object.</summary>
    /// <param name="wire">Where to.</param>
    /// <param name="json">The object, or its metadata.</param>
    /// <param name="isMetadata">Whether <paramref name="json"/> is the metadata of an object that has nothing else.</param>
    /// <returns>False when the message cannot say what the JSON says.</returns>
    public bool TryWriteMessage(WireWriter wire, ReadOnlySpan<byte> json, bool isMetadata) =>
        isMetadata ? ProtobufEncoder.TryWriteField(wire, Layout, "metadata"u8, json) : ProtobufEncoder.TryWriteFields(wire, Layout, json);

    /// <summary>Writes an object in its envelope; otherwise as <see cref="TryWriteMessage"/>.</summary>
    public bool TryWrite(WireWriter wire, ReadOnlySpan<byte> json, bool isMetadata = false)
    {
        wire.Raw(_typeMeta);
        var begun = wire.Begin(2);
        var isCovered = TryWriteMessage(wire, json, isMetadata);
        wire.End(begun);
        return isCovered;
    }

    /// <summary>An object in its envelope; null where <see cref="TryWrite"/> fails.</summary>
    public byte[]? Encode(ReadOnlySpan<byte> json, bool isMetadata = false)
    {
        using var wire = new WireWriter();
        return TryWrite(wire, json, isMetadata) ? wire.Written.ToArray() : null;
    }

    private static FrozenDictionary<(string, string), ProtobufKind> Read()
    {
        var kinds = new Dictionary<(string, string), ProtobufKind>();
        foreach (var type in ApiFacts.Root.GetProperty("types").EnumerateObject())
        {
            if (type.Value.TryGetProperty("gvk", out var gvk))
            {
                var (group, version, kind) = (gvk[0].GetString()!, gvk[1].GetString()!, gvk[2].GetString()!);
                var apiVersion = group.Length == 0 ? version : $"{group}/{version}";
                kinds[(apiVersion, kind)] = new ProtobufKind(type.Name, apiVersion, kind);
            }
        }

        return kinds.ToFrozenDictionary();
    }
}
