using System.Net;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Validation;

namespace Trireme.Api;

/// <summary>What the API server and the controllers both read from a ServiceCIDR.</summary>
public static class ServiceCidrRanges
{
    /// <summary>The ServiceCIDR that mirrors <c>--service-cluster-ip-range</c>. The API servers keep it.</summary>
    public const string DefaultName = "kubernetes";

    /// <summary>The reason of the Ready condition of a range that holds addresses of pods or nodes.</summary>
    public const string Overlapping = "Overlapping";

    /// <summary>The ranges that belong to Services, including those that are being deleted.</summary>
    public static IEnumerable<IPNetwork> Reserved(IEnumerable<ServiceCIDR> cidrs) =>
        cidrs.Where(cidr => cidr.ReadyCondition() is { Reason: not Overlapping }).SelectMany(Ranges);

    public static IEnumerable<IPNetwork> Ranges(this ServiceCIDR cidr) =>
        (cidr.Spec?.Cidrs ?? [])
            .Select(text => AddressRules.TryParseAround(text, out var range) ? range : (IPNetwork?)null)
            .OfType<IPNetwork>();

    public static Condition? ReadyCondition(this ServiceCIDR cidr) =>
        cidr.Status?.Conditions?.Find(c => c.Type == "Ready");

    /// <summary>Whether Services may get its addresses. As in Kubernetes, a missing status allows it.</summary>
    public static bool IsAllocatable(this ServiceCIDR cidr) =>
        cidr.Metadata.DeletionTimestamp is null && cidr.ReadyCondition()?.Status is null or "True";
}
