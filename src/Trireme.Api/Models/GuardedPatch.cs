using System.Buffers;
using System.Text.Json;
using Trireme.Api.Models.Meta.V1;

namespace Trireme.Api.Models;

/// <summary>Bodies of merge patches, plain or strategic, that change the object that was looked at or nothing: another one of its name refuses them.</summary>
public static class GuardedPatch
{
    /// <summary>Writes one.</summary>
    /// <param name="seen">Metadata of the object as it was looked at.</param>
    /// <param name="thisVersionOnly">Whether it is a conflict, too, when the object has changed since.</param>
    /// <param name="metadata">Writes properties of <c>metadata</c>.</param>
    /// <param name="beside">Writes properties beside <c>metadata</c>, such as <c>spec</c>.</param>
    public static ReadOnlyMemory<byte> Of(ObjectMeta seen, bool thisVersionOnly, Action<Utf8JsonWriter>? metadata = null, Action<Utf8JsonWriter>? beside = null)
    {
        var buffer = new ArrayBufferWriter<byte>(512);
        using (var json = new Utf8JsonWriter(buffer))
        {
            json.WriteStartObject();
            json.WriteStartObject("metadata"u8);
            json.WriteString("uid"u8, seen.Uid);
            if (thisVersionOnly)
            {
                json.WriteString("resourceVersion"u8, seen.ResourceVersion);
            }

            metadata?.Invoke(json);
            json.WriteEndObject();
            beside?.Invoke(json);
            json.WriteEndObject();
        }

        return buffer.WrittenMemory;
    }
}
