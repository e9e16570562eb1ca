using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Devices.Claims;

/// <summary>A ResourceClaim that a pod needs. One generated from a template must be owned by the pod.</summary>
internal sealed record ClaimReference(string Name, bool IsGenerated, ClaimUse[] Uses);

/// <summary>Reads which claims a pod needs, and which containers use them.</summary>
internal static class ClaimReferences
{
    /// <summary>Whether the scheduler satisfied an extended resource with a claim instead of a device plugin.</summary>
    public static bool Provide(Pod pod, string resource) =>
        pod.Status?.ExtendedResourceClaimStatus?.RequestMappings?.Exists(mapping => mapping.ResourceName == resource)
        == true;

    /// <exception cref="IOException">A claim has not been generated yet.</exception>
    public static List<ClaimReference> Of(Pod pod) =>
        [
            .. All(pod)
                .GroupBy(claim => claim.Name)
                .Select(same => new ClaimReference(
                    same.Key,
                    same.Any(claim => claim.IsGenerated),
                    [.. same.SelectMany(claim => claim.Uses)]
                )),
        ];

    private static IEnumerable<ClaimReference> All(Pod pod)
    {
        foreach (var claim in pod.Spec?.ResourceClaims ?? [])
        {
            if ((claim.ResourceClaimName ?? GeneratedName(pod, claim)) is { } name)
            {
                var uses =
                    from container in pod.AllContainers()
                    from use in container.Resources?.Claims ?? []
                    where use.Name == claim.Name
                    select new ClaimUse(
                        container.Name!,
                        use.Request ?? "",
                        $"claim:{use.Name}/{use.Request}".TrimEnd('/')
                    );
                yield return new(name, claim.ResourceClaimName is null, [.. uses]);
            }
        }

        if (
            pod.Status?.ExtendedResourceClaimStatus is
            { ResourceClaimName: { } extended, RequestMappings: { } mappings }
        )
        {
            yield return new(
                extended,
                IsGenerated: false,
                [.. mappings.Select(m => new ClaimUse(m.ContainerName!, m.RequestName!, m.ResourceName!))]
            );
        }
    }

    // A status without a name means that no claim is needed.
    private static string? GeneratedName(Pod pod, PodResourceClaim claim) =>
        pod.Status?.ResourceClaimStatuses?.Find(status => status.Name == claim.Name) is { } generated
            ? generated.ResourceClaimName
            : throw new IOException($"the ResourceClaim for {claim.Name} has not been created yet");
}
