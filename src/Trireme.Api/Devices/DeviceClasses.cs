using Trireme.Api.Models.Resource.V1;

namespace Trireme.Api.Devices;

/// <summary>Maps extended resource names to DeviceClasses (KEP-5004).</summary>
public static class DeviceClasses
{
    /// <summary>Every class provides the resource of this prefix and its name.</summary>
    public const string ResourcePrefix = "deviceclass.resource.kubernetes.io/";

    /// <summary>The names under which containers can request the class's devices.</summary>
    public static IEnumerable<string> ResourceNames(DeviceClass deviceClass)
    {
        yield return ResourcePrefix + deviceClass.Metadata.Name;
        if (deviceClass.Spec?.ExtendedResourceName is { } name)
        {
            yield return name;
        }
    }

    /// <summary>The name of the class that provides a resource, or null. The newest class wins.</summary>
    public static string? ProviderOf(string resource, IEnumerable<DeviceClass> classes) =>
        classes
            .Where(candidate => ResourceNames(candidate).Contains(resource))
            .OrderByDescending(candidate => candidate.Metadata.CreationTimestamp)
            .ThenBy(candidate => candidate.Metadata.Name, StringComparer.Ordinal)
            .FirstOrDefault()
            ?.Metadata.Name;
}
