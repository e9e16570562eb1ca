using System.Text;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.ApiServer.Cacher;

namespace Trireme.ApiServer.Registry;

/// <summary>The outcome of a create or an update.</summary>
/// <param name="Object">The object for the response.</param>
/// <param name="IsCreated">Whether the object is new.</param>
/// <param name="Stored">The stored bytes, if they differ from the object only by its resourceVersion.</param>
internal sealed record WriteResult(ApiDocument Object, bool IsCreated, byte[]? Stored = null)
{
    /// <summary>The object's JSON. It is not serialized again if the stored bytes can be used.</summary>
    public byte[] ToUtf8()
    {
        var reader = new Utf8JsonReader(Stored);
        if (Stored is null || !ObjectScanner.TryMoveTo(ref reader, ["metadata"]))
        {
            return Object.ToUtf8();
        }

        // Stored metadata always has a name, and the resourceVersion is the field that was added last.
        var start = (int)reader.TokenStartIndex;
        var end = start + JsonBrackets.Closing(Stored.AsSpan(start));
        var version = Encoding.UTF8.GetBytes($",\"resourceVersion\":\"{Object.Metadata.ResourceVersion}\"");
        return [.. Stored.AsSpan(0, end), .. version, .. Stored.AsSpan(end)];
    }
}
