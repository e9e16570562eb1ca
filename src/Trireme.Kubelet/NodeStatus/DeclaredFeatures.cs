namespace Trireme.Kubelet.NodeStatus;

/// <summary>What a node declares. Kubernetes' scheduler avoids a node that lacks what a pod uses.</summary>
internal static class DeclaredFeatures
{
    // The API requires them in order.
    private static readonly string[] s_kubernetes =
    [
        "InPlacePodLevelResourcesVerticalScaling",
        "InPlacePodVerticalScalingInitContainers",
        "RestartAllContainersOnContainerExits",
    ];

    public static List<string> Of(KubeletOptions options) =>
        options.FencingDirectory is null ? [.. s_kubernetes] : [.. s_kubernetes, FencingGate.NodeFeature];
}
