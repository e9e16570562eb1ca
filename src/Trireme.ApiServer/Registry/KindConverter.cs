using Trireme.Api;
using Trireme.Api.Conversion;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Registry;

/// <summary>Built-in kinds that are stored in another version or group than the one that is served here: autoscalers of v1, events of <c>events.k8s.io</c>.</summary>
internal sealed class KindConverter(GroupVersionKind served, GroupVersionKind stored) : IVersionConverter
{
    /// <inheritdoc/>
    public ValueTask<ApiDocument> ToServedAsync(ApiDocument obj, CancellationToken cancellationToken) => new(ToServed(obj));

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> ToServed(ReadOnlyMemory<byte> bytes) => ToServed(ApiDocument.Parse(bytes.Span)).ToUtf8();

    /// <inheritdoc/>
    /// <exception cref="ApiStatusException">400: what the served version cannot say came in annotations that nobody could read.</exception>
    public ValueTask<ApiDocument> ToStoredAsync(ApiDocument obj, CancellationToken cancellationToken)
    {
        ObjectConverter.Convert(obj, stored);
        if (ObjectDecoder.Decode(obj, BuiltInResources.Get(stored.ApiVersion, stored.Kind)).Error is { } error)
        {
            throw new ApiStatusException(ApiStatus.CannotDecode(stored, error));
        }

        return new(obj);
    }

    private ApiDocument ToServed(ApiDocument obj)
    {
        ObjectConverter.Convert(obj, served);
        return obj;
    }
}
