using Trireme.Api.Devices;
using Trireme.Api.Models.Resource.V1;

namespace Trireme.Scheduler.Devices;

/// <summary>Conditions that a driver must report before a pod is bound, such as an attachment (KEP-5007).</summary>
internal static class BindingConditions
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(10);

    public static bool AreMet(ResourceClaim claim) =>
        claim.AllocatedDevices().All(device => !(device.BindingConditions ?? []).Except(Reported(claim, device)).Any());

    /// <summary>Why the allocation must be given up, or null.</summary>
    public static string? Failure(ResourceClaim claim, DateTimeOffset now)
    {
        foreach (var device in claim.AllocatedDevices())
        {
            if (device.BindingFailureConditions?.Intersect(Reported(claim, device)).FirstOrDefault() is { } condition)
            {
                return $"device {device.Device} of resourceclaim \"{claim.Metadata.Name}\" reports {condition}";
            }
        }

        var isOverdue = now - claim.Status?.Allocation?.AllocationTimestamp > s_timeout;
        return isOverdue && !AreMet(claim)
            ? $"timed out waiting for the binding conditions of resourceclaim \"{claim.Metadata.Name}\""
            : null;
    }

    private static IEnumerable<string> Reported(ResourceClaim claim, DeviceRequestAllocationResult device) =>
        (claim.Status?.Devices ?? [])
            .Where(status =>
                (status.Driver, status.Pool, status.Device, status.ShareID)
                == (device.Driver, device.Pool, device.Device, device.ShareID)
            )
            .SelectMany(status => status.Conditions ?? [])
            .Where(condition => condition.Status == "True")
            .Select(condition => condition.Type ?? "");
}
