using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Apply;

/// <summary>The versions of a kind, in any of which a manager may have named its fields.</summary>
public interface IKindVersions
{
    /// <summary>The type of objects of an apiVersion; null when the kind has no such version.</summary>
    SchemaNode? SchemaOf(string apiVersion);

    /// <summary>Objects in another version, with all that they say. Those that are given may be changed.</summary>
    ValueTask<ApiDocument[]> ConvertAsync(ApiDocument[] objects, string apiVersion, CancellationToken cancellationToken);
}
