using Trireme.Api;
using Trireme.Api.Schema;

namespace Trireme.ApiServer.Requests;

/// <summary>Holds what belongs to the whole cluster out of its namespaces.</summary>
internal static class ResourceScope
{
    /// <summary>Whether it is a path within a namespace to a resource of the whole cluster.</summary>
    public static bool IsOutside(ResourceDefinition definition, RequestInfo info) => !definition.Namespaced && info.IsInNamespace;

    /// <summary>Refuses such a path: the rights that somebody has in one namespace would open it.</summary>
    /// <exception cref="ApiStatusException">404: there is no such path.</exception>
    public static void Demand(ResourceDefinition definition, RequestInfo info)
    {
        if (IsOutside(definition, info))
        {
            throw new ApiStatusException(ApiStatus.NotFoundPath());
        }
    }
}
