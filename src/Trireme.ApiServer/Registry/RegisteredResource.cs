using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Api.Tables;
using Trireme.ApiServer.Cacher;

namespace Trireme.ApiServer.Registry;

/// <summary>A resource that is served in one version: what it is, where its objects are, and what its kind does beyond its schema.</summary>
internal sealed class RegisteredResource(WatchCache cache, ResourceStrategy strategy, ResourceDefinition definition, IVersionConverter? converter)
{
    public WatchCache Cache { get; } = cache;

    public CachedResource Stored => Cache.Resource;

    /// <summary>May be newer than that of the cache: the schema of a custom resource can change.</summary>
    public ResourceDefinition Definition { get; } = definition;

    public ResourceStrategy Strategy { get; } = strategy;

    /// <summary>Null when objects are stored as they are served.</summary>
    public IVersionConverter? Converter { get; } = converter;

    public TableWriter Tables { get; } = new(definition);

    /// <summary>The bytes to store.</summary>
    public async ValueTask<byte[]> ToStoredAsync(ApiDocument obj, CancellationToken cancellationToken)
    {
        if (Converter is null)
        {
            return obj.ToStoredUtf8();
        }

        var stored = await Converter.ToStoredAsync(obj.Clone(), cancellationToken);
        obj.Metadata.ResourceVersion = null;
        return stored.ToStoredUtf8();
    }

    /// <summary>A stored object in the served version.</summary>
    public ValueTask<ApiDocument> ToServedAsync(ApiDocument stored, CancellationToken cancellationToken) => Converter?.ToServedAsync(stored, cancellationToken) ?? new(stored);

    /// <summary>What was written, as it will be read: without what the stored version of a custom resource has no place for. A webhook is not asked again.</summary>
    public ApiDocument AsRead(ApiDocument written, byte[] stored) =>
        Converter is CustomConverter { HasWebhook: false } custom && Definition.Version != Definition.StorageKind.Version ? ApiDocument.Parse(custom.ToServed(stored).Span) : written;

    /// <summary>If not, an update that changes nothing writes it anew: that is how a custom resource's storage is migrated.</summary>
    public bool IsInStorageVersion(ReadOnlySpan<byte> stored) => !Definition.IsCustom || ObjectScanner.TextEquals(stored, ["apiVersion"], Definition.StorageKind.ApiVersion);

    public override string ToString() => Definition.ToString();
}
