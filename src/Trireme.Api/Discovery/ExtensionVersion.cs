using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Schema;

namespace Trireme.Api.Discovery;

/// <summary>A version of a group that another server serves, as its APIService and that server say.</summary>
/// <param name="GroupVersion">Which.</param>
/// <param name="GroupPriority">Groups with a greater one are listed first.</param>
/// <param name="VersionPriority">Of a group's versions the one with the greatest is preferred.</param>
/// <param name="Resources">What the server told last, subresources included; empty when it has never answered.</param>
/// <param name="IsCurrent">Whether it still answers.</param>
public sealed record ExtensionVersion(GroupVersion GroupVersion, int GroupPriority, int VersionPriority, IReadOnlyList<APIResource> Resources, bool IsCurrent)
{
    /// <summary>Whether the server has an OpenAPI v3 document of this version.</summary>
    public bool HasOpenApi { get; init; }
}
