namespace Trireme.Kubelet.Cri;

/// <summary>
/// Labels and annotations by which a restarted kubelet recognizes its sandboxes and containers; the same names as upstream's, so that
/// crictl and other tools of a node show them too.
/// </summary>
internal static class RuntimeLabels
{
    public const string PodName = "io.kubernetes.pod.name";
    public const string PodNamespace = "io.kubernetes.pod.namespace";
    public const string PodUid = "io.kubernetes.pod.uid";
    public const string ContainerName = "io.kubernetes.container.name";

    public const string ContainerHash = "io.kubernetes.container.hash";
    public const string RestartCount = "io.kubernetes.container.restartCount";
    public const string TerminationMessagePath = "io.kubernetes.container.terminationMessagePath";
    public const string TerminationMessagePolicy = "io.kubernetes.container.terminationMessagePolicy";

    /// <summary>What the container was made with: its spec's <c>resources</c> as JSON.</summary>
    public const string Resources = "trireme.dev/container.resources";

    /// <summary>Ids of the images that it has mounted as volumes, with commas between them.</summary>
    public const string ImageVolumes = "trireme.dev/container.image-volumes";

    public const string PodTerminationGracePeriod = "io.kubernetes.pod.terminationGracePeriod";

    /// <summary>The pod of a sandbox or container, by its labels; empty for what is not the kubelet's.</summary>
    public static string PodUidOf(IDictionary<string, string> labels) => labels.TryGetValue(PodUid, out var uid) ? uid : "";
}
