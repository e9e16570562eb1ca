using System.Runtime.CompilerServices;
using Trireme.Api.Devices;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Resource.V1;
using Trireme.Api.Schema;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>
/// Counts claimed devices against quotas, under their class and the extended resources that it provides.
/// </summary>
/// <remarks>A claim's usage depends on classes and pods too, so a <see cref="QuotaLedger"/> cannot keep it.</remarks>
internal sealed class DeviceQuota(IResourceReader reader)
{
    public const string Group = "resource.k8s.io";
    public const string Claims = "resourceclaims";
    public const string ClassSuffix = ".deviceclass.resource.k8s.io/devices";

    private const string RequestsPrefix = "requests.";

    private readonly ConditionalWeakTable<CachedObject, DeviceClass> _classes = [];
    private readonly ConditionalWeakTable<CachedObject, Demand> _demands = [];
    private readonly ConditionalWeakTable<CachedObject, Owner> _owners = [];

    /// <summary>What a new claim takes of a quota's limit; null for other requests and limits.</summary>
    public decimal? Requested(string limit, AdmissionRequest request) =>
        request.Resource is { Group: Group, Plural: Claims } && ClassOf(limit) is { } deviceClass
            ? Count(Demand.Of(request.Object!.ToUtf8()), request.Namespace!, limit, deviceClass)
            : null;

    /// <summary>What the namespace's claims take of a quota's limit.</summary>
    public decimal Used(string limit, string @namespace) =>
        ClassOf(limit) is { } deviceClass
            ? reader
                .List(Group, Claims, @namespace)
                .Sum(claim =>
                    Count(
                        _demands.GetValue(claim, stored => Demand.Of(stored.Json.Span)),
                        @namespace,
                        limit,
                        deviceClass
                    )
                )
            : 0;

    private string? ClassOf(string limit)
    {
        if (!limit.Contains('/', StringComparison.Ordinal) || !reader.Has(Group, Claims))
        {
            return null;
        }

        if (limit.EndsWith(ClassSuffix, StringComparison.Ordinal))
        {
            return limit[..^ClassSuffix.Length];
        }

        return limit.StartsWith(RequestsPrefix, StringComparison.Ordinal)
            ? DeviceClasses.ProviderOf(
                limit[RequestsPrefix.Length..],
                reader.List(Group, "deviceclasses").Select(Parse)
            )
            : null;
    }

    private DeviceClass Parse(CachedObject deviceClass) =>
        _classes.GetValue(deviceClass, stored => ModelJson.Read<DeviceClass>(stored.Json.Span));

    private decimal Count(Demand demand, string @namespace, string limit, string deviceClass)
    {
        var count = demand.ByClass.GetValueOrDefault(deviceClass);
        if (demand.PodName is null || reader.Get("", "pods", @namespace, demand.PodName) is not { } pod)
        {
            return count;
        }

        // The pod has already paid for its extended resources.
        var owner = _owners.GetValue(pod, stored => Owner.Of(ApiDocument.Parse(stored.Json.Span)));
        return owner.Uid == demand.PodUid ? Math.Max(count - owner.Usage.GetValueOrDefault(limit), 0) : count;
    }

    private sealed record Owner(string? Uid, Dictionary<string, decimal> Usage)
    {
        public static Owner Of(ApiDocument pod) =>
            new(pod.Metadata.Uid, QuotaUsage.Of(BuiltInResources.Find("", "v1", "pods")!, pod));
    }

    /// <summary>The most devices that a claim can get, and the pod whose extended resources they are, if any.</summary>
    private sealed record Demand(Dictionary<string, decimal> ByClass, string? PodName, string? PodUid)
    {
        public static Demand Of(ReadOnlySpan<byte> json)
        {
            var claim = ModelJson.Read<ResourceClaim>(json);
            var byClass = (claim.Spec?.Devices?.Requests ?? [])
                .SelectMany(request =>
                    request.Alternatives().GroupBy(option => option.DeviceClassName ?? "", MostDevices)
                )
                .GroupBy(options => options.Key, options => options.Max())
                .ToDictionary(requests => requests.Key, requests => requests.Sum());

            // Only one claim can have this name, so a pod cannot pay for two.
            var pod = claim.OwningPod();
            var isExtended =
                pod is not null
                && claim.Metadata.Name == DeviceClaims.ExtendedName(new() { Name = pod.Name, Uid = pod.Uid });
            return new(byClass, isExtended ? pod!.Name : null, pod?.Uid);
        }

        private static decimal MostDevices(DeviceSubRequest option) =>
            option.AllocationMode == DeviceAllocationMode.All ? DeviceClaims.MaxDevices : option.Count;
    }
}
