using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.ApiServer.Admission;

/// <summary>Keeps a few small objects parsed. Admission reads the same namespace and account for every pod.</summary>
internal sealed class ParsedObjects
{
    private const int MaxBytes = 2048;

    private readonly Lock _lock = new();

    // Keyed by the identity of the bytes: the watch cache never changes them, and each version has its own.
    private readonly RecentlyUsed<ReadOnlyMemory<byte>, ApiObject> _parsed = new(64);

    /// <summary>A document that the caller may change.</summary>
    public ApiDocument CopyOf(ReadOnlyMemory<byte> json) =>
        json.Length > MaxBytes ? Shared(json) : Shared(json).Clone();

    /// <summary>A document that other requests may be reading, so it must not be changed.</summary>
    public ApiDocument Shared(ReadOnlyMemory<byte> json)
    {
        if (json.Length > MaxBytes)
        {
            return ApiDocument.Parse(json.Span);
        }

        ApiObject? root;
        lock (_lock)
        {
            if (!_parsed.TryGet(json, out root))
            {
                root = ApiDocument.Parse(json.Span).Root;
                _parsed.Set(json, root);
            }
        }

        return new ApiDocument(root);
    }
}
