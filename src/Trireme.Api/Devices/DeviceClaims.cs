using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Resource.V1;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Api.Devices;

/// <summary>How ResourceClaims relate to pods.</summary>
public static class DeviceClaims
{
    /// <summary>Keeps a claim that a scheduler allocated until it is deallocated.</summary>
    public const string Finalizer = "resource.kubernetes.io/delete-protection";

    /// <summary>On a claim from a template: its name in the pod's spec.</summary>
    public const string PodClaimAnnotation = "resource.kubernetes.io/pod-claim-name";

    /// <summary>Marks the claim that the scheduler creates for a pod's extended resources.</summary>
    public const string ExtendedAnnotation = "resource.kubernetes.io/extended-resource-claim";

    /// <summary>The most devices in one claim.</summary>
    public const int MaxDevices = 32;

    /// <summary>The most pods that share one claim.</summary>
    public const int MaxConsumers = 256;

    private const int MaxPrefixLength = 52;
    private const int SuffixBytes = 5;

    /// <summary>The name of a claim from a template. It is repeatable, so a retry cannot create a duplicate.</summary>
    public static string GeneratedName(ObjectMeta pod, string entry) => Name(pod, entry, $"{pod.Uid}/{entry}");

    /// <summary>The name of the claim for a pod's extended resources.</summary>
    public static string ExtendedName(ObjectMeta pod) => Name(pod, "extended-resources", $"{pod.Uid}");

    /// <summary>Finds the claim of an entry of <c>spec.resourceClaims</c>; the name is null if it needs none.</summary>
    /// <returns>False while the claim has not been generated.</returns>
    public static bool TryResolve(Pod pod, PodResourceClaim entry, out string? name)
    {
        var generated = pod.Status?.ResourceClaimStatuses?.Find(status => status.Name == entry.Name);
        name = entry.ResourceClaimName ?? generated?.ResourceClaimName;
        return name is not null || generated is not null;
    }

    /// <summary>The claims that the pod's spec or status names.</summary>
    public static IEnumerable<string> NamesOf(Pod pod)
    {
        foreach (var entry in pod.Spec?.ResourceClaims ?? [])
        {
            if (TryResolve(pod, entry, out var name) && name is not null)
            {
                yield return name;
            }
        }

        if (pod.Status?.ExtendedResourceClaimStatus?.ResourceClaimName is { } extended)
        {
            yield return extended;
        }
    }

    /// <summary>Whether the pod has any claim, generated yet or not.</summary>
    public static bool UsesResourceClaims(this Pod pod) =>
        pod.Spec?.ResourceClaims is [_, ..] || pod.Status?.ExtendedResourceClaimStatus is not null;

    /// <summary>The pod that the claim was generated for, or null.</summary>
    public static OwnerReference? OwningPod(this ResourceClaim claim) =>
        claim.Metadata.OwnerReferences?.Find(owner => owner is { Controller: true, ApiVersion: "v1", Kind: "Pod" });

    /// <summary>Whether the claim was generated for this pod, and not for an earlier one of its name.</summary>
    public static bool IsOwnedBy(this ResourceClaim claim, Pod pod) => claim.OwningPod()?.Uid == pod.Metadata.Uid;

    /// <summary>Whether the pod may use the claim.</summary>
    public static bool IsReservedFor(this ResourceClaim claim, Pod pod) =>
        claim.Status?.ReservedFor?.Exists(consumer => consumer.Uid == pod.Metadata.Uid) == true;

    /// <summary>Whether the claim has the <see cref="Finalizer"/>.</summary>
    public static bool IsProtected(this ResourceClaim claim) => claim.Metadata.Finalizers?.Contains(Finalizer) == true;

    /// <summary>The allocated devices; empty without an allocation.</summary>
    public static IReadOnlyList<DeviceRequestAllocationResult> AllocatedDevices(this ResourceClaim claim) =>
        claim.Status?.Allocation?.Devices?.Results ?? [];

    /// <summary>The ways to satisfy a request, best first. An <c>exactly</c> is one without a name.</summary>
    public static List<DeviceSubRequest> Alternatives(this DeviceRequest request) =>
        request.Exactly is { } exact
            ?
            [
                new()
                {
                    DeviceClassName = exact.DeviceClassName,
                    Selectors = exact.Selectors,
                    AllocationMode = exact.AllocationMode,
                    Count = exact.Count,
                    Tolerations = exact.Tolerations,
                    Capacity = exact.Capacity,
                },
            ]
            : request.FirstAvailable ?? [];

    /// <summary>Adds a reservation to this copy.</summary>
    public static void Reserve(this ResourceClaim claim, Pod pod) =>
        ((claim.Status ??= new()).ReservedFor ??= []).Add(
            new()
            {
                Resource = "pods",
                Name = pod.Metadata.Name,
                Uid = pod.Metadata.Uid,
            }
        );

    /// <summary>
    /// Removes reservations from this copy, and with the last one an allocation that a scheduler made.
    /// </summary>
    public static void Unreserve(this ResourceClaim claim, Predicate<ResourceClaimConsumerReference> match)
    {
        claim.Status?.ReservedFor?.RemoveAll(match);
        if (claim.Status?.ReservedFor is null or [] && claim.IsProtected())
        {
            claim.Status = new();
        }
    }

    private static string Name(ObjectMeta pod, string label, string identity)
    {
        var prefix = $"{pod.Name}-{label}";
        var suffix = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(identity)), 0, SuffixBytes);
        return $"{prefix[..Math.Min(prefix.Length, MaxPrefixLength)].TrimEnd('.')}-{suffix}";
    }
}
