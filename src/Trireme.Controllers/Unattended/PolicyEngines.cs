using Trireme.Api.Models.Apps.V1;

namespace Trireme.Controllers.Unattended;

/// <summary>Recognizes programs that enforce NetworkPolicies, which have no status to report that in.</summary>
internal static class PolicyEngines
{
    private static readonly string[] s_images =
    [
        "antrea",
        "calico",
        "cilium",
        "kindnet",
        "kube-network-policies",
        "kube-router",
        "ovn",
    ];

    public static bool IsRunning(DaemonSet set) =>
        set.Status?.NumberReady > 0
        && (set.Spec?.Template?.Spec?.Containers ?? []).Exists(container =>
            s_images.Any(name => container.Image?.Contains(name, StringComparison.Ordinal) == true)
        );
}
