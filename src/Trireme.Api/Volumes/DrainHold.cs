using System.Globalization;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Api.Volumes;

/// <summary>Makes drains wait while a Ceph daemon is being stopped, and until the health report shows that.</summary>
/// <remarks>
/// A drain cordons its node and then reads the hold. The storage leader writes the hold and then reads the cordons.
/// With consistent reads, at least one of them sees the other.
/// </remarks>
public static class DrainHold
{
    /// <summary>Its key in <see cref="ReplicatedStorage.StatusConfigMap"/>.</summary>
    public const string Key = "holdDrainsUntil";

    /// <summary>How long the hold of a leader that has crashed lasts.</summary>
    public static readonly TimeSpan MaxDuration = TimeSpan.FromMinutes(2);

    /// <summary>Whether the report predates the end of the hold. A distant end comes from a wrong clock.</summary>
    public static bool IsActive(ConfigMap status, StorageReport report) =>
        DateTimeOffset.TryParse(status.Data?.GetValueOrDefault(Key), CultureInfo.InvariantCulture, out var until)
        && report.Time < until
        && until - report.Time <= MaxDuration + (2 * StorageReport.MaxAge);
}
