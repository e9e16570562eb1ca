using Trireme.Api.Models.Resource.V1;

namespace Trireme.Api.Devices;

/// <summary>How ResourceSlices form pools.</summary>
public static class DevicePools
{
    /// <summary>The driver and name of a slice's pool.</summary>
    public static string IdOf(ResourceSlice slice) => $"{slice.Spec?.Driver}/{slice.Spec?.Pool?.Name}";

    /// <summary>The driver and name of an allocated device's pool.</summary>
    public static string IdOf(DeviceRequestAllocationResult result) => $"{result.Driver}/{result.Pool}";

    /// <summary>The slices of one pool that belong to its newest generation, ordered by name.</summary>
    public static List<ResourceSliceSpec> Newest(IReadOnlyCollection<ResourceSlice> slices)
    {
        var generation = slices.Max(slice => slice.Spec!.Pool?.Generation);
        return
        [
            .. slices
                .OrderBy(slice => slice.Metadata.Name, StringComparer.Ordinal)
                .Select(slice => slice.Spec!)
                .Where(slice => slice.Pool?.Generation == generation),
        ];
    }
}
