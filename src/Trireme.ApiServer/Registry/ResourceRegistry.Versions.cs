using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.ApiServer.Admission.Configured;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Registry;

/// <summary>How the versions of one kind are made of each other.</summary>
public sealed partial class ResourceRegistry : IServedVersions
{
    async ValueTask<ApiDocument> IServedVersions.ConvertAsync(ApiDocument obj, ResourceDefinition from, ResourceDefinition to, CancellationToken cancellationToken) =>
        await Served(to).ToServedAsync(!from.IsCustom && Served(from).Converter is { } converter ? await converter.ToStoredAsync(obj.Clone(), cancellationToken) : obj.Clone(), cancellationToken);

    async ValueTask<IEnumerable<ApiDocument>> IServedVersions.ReadAsync(ResourceDefinition resource, string? @namespace, string? name, CancellationToken cancellationToken)
    {
        var cache = Served(resource).Cache;
        await _reads.WaitUntilFilledAsync(cache, cancellationToken);
        return name is null ? List(cache, @namespace).Select(o => ApiDocument.Parse(o.Json.Span)) : cache.Find(@namespace, name) is { } entry ? [ApiDocument.Parse(entry.Utf8)] : [];
    }

    private RegisteredResource Served(ResourceDefinition resource) =>
        _resources.GetValueOrDefault((resource.Group, resource.Version, resource.Plural)) ?? throw new ApiStatusException(ApiStatus.ServiceUnavailable($"{resource} is no longer served"));

    private IVersionConverter? ConverterOf(ResourceDefinition definition) =>
        definition.IsCustom ? new CustomConverter(definition, this, _time)
        : definition.StorageKind != definition.GroupVersionKind ? new KindConverter(definition.GroupVersionKind, definition.StorageKind)
        : null;
}
