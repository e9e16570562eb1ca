using Trireme.Api.Models.Core.V1;

namespace Trireme.Api.Balancers;

/// <summary>The annotations of Services that were written for MetalLB or kube-vip.</summary>
public static class BalancerAnnotations
{
    /// <summary>The key in the ConfigMap <see cref="LoadBalancers.Settings"/> that makes them apply.</summary>
    public const string SwitchKey = "annotations";

    private const string KubeVipAddresses = "kube-vip.io/loadbalancerIPs";

    private static readonly string[] s_prefixes = ["metallb.io/", "metallb.universe.tf/", "kube-vip.io/"];
    private static readonly string[] s_sharingKeys =
    [
        "metallb.io/allow-shared-ip",
        "metallb.universe.tf/allow-shared-ip",
    ];
    private static readonly string[] s_addressKeys =
    [
        "metallb.io/loadBalancerIPs",
        "metallb.universe.tf/loadBalancerIPs",
        KubeVipAddresses,
    ];

    // Those controllers write these themselves.
    private static readonly string[] s_statusNames = ["/ip-allocated-from-pool", "/vipHost"];

    public static bool AreOn(ConfigMap settings) => settings.Data?.GetValueOrDefault(SwitchKey)?.Trim() == "true";

    /// <summary>The addresses that a Service asks for by annotation, as written.</summary>
    public static string[] AddressesOf(Service service) =>
        First(service, s_addressKeys)
            ?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
        ?? [];

    /// <summary>Services with the same key may share an address. kube-vip has none, so the namespace is the key.</summary>
    public static string? SharingKeyOf(Service service) =>
        First(service, s_sharingKeys)
        ?? (First(service, [KubeVipAddresses]) is null ? null : $"kube-vip in {service.Metadata.Namespace}");

    /// <summary>What does not apply to a Service that Trireme's load balancer serves.</summary>
    /// <param name="service">The Service.</param>
    /// <param name="areOn">Whether the cluster has opted in.</param>
    public static IEnumerable<string> Problems(Service service, bool areOn)
    {
        var namesFormerBalancer =
            service.Spec?.LoadBalancerClass is { } name
            && s_prefixes.Any(prefix => name.StartsWith(prefix, StringComparison.Ordinal));
        if (namesFormerBalancer && !service.BalancerAddresses().Any())
        {
            yield return $"it gets no address from Trireme, because its loadBalancerClass is {service.Spec!.LoadBalancerClass}";
        }

        if (service.Spec is not { Type: "LoadBalancer", LoadBalancerClass: null or LoadBalancers.Class })
        {
            yield break;
        }

        var keys = (service.Metadata.Annotations ?? [])
            .Keys.Where(key => s_prefixes.Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal)))
            .Where(key => !s_statusNames.Any(name => key.EndsWith(name, StringComparison.Ordinal)));
        foreach (var key in keys.Order(StringComparer.Ordinal))
        {
            if (!s_addressKeys.Contains(key) && !s_sharingKeys.Contains(key))
            {
                yield return $"{key} is not supported";
            }
            else if (!areOn)
            {
                yield return $"{key} is ignored until the ConfigMap kube-system/{LoadBalancers.Settings} has {SwitchKey}: \"true\"";
            }
        }
    }

    private static string? First(Service service, string[] keys) =>
        keys.Select(key => service.Metadata.Annotations?.GetValueOrDefault(key))
            .FirstOrDefault(value => !string.IsNullOrWhiteSpace(value));
}
