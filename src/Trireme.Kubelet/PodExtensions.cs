using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet;

/// <summary>Questions about a pod that many parts of the kubelet ask.</summary>
internal static class PodExtensions
{
    /// <summary>Annotation that says where a pod came from: <c>api</c> or <c>file</c>.</summary>
    public const string ConfigSourceAnnotation = "kubernetes.io/config.source";

    /// <summary>Annotation with the hash of a static pod's manifest.</summary>
    public const string ConfigHashAnnotation = "kubernetes.io/config.hash";

    public static string Uid(this Pod pod) => pod.Metadata.Uid ?? "";

    public static string Namespace(this Pod pod) => pod.Metadata.Namespace ?? "default";

    public static string Name(this Pod pod) => pod.Metadata.Name ?? "";

    /// <summary>How log lines name a pod.</summary>
    public static string Describe(this Pod pod) => $"{pod.Namespace()}/{pod.Name()}({pod.Uid()})";

    /// <summary>Whether the pod was read from a manifest file.</summary>
    public static bool IsStatic(this Pod pod) =>
        pod.Metadata.Annotations?.TryGetValue(ConfigSourceAnnotation, out var source) == true && source != "api";

    /// <summary>Whether the pod only shows a static pod in the API.</summary>
    public static bool IsMirror(this Pod pod) => pod.Metadata.Annotations?.ContainsKey(PodStates.MirrorAnnotation) == true;

    /// <summary>Whether the machine or the cluster needs the pod: it is not evicted, and others make room for it.</summary>
    public static bool IsCritical(this Pod pod) => pod.IsStatic() || pod.Spec?.Priority >= 2_000_000_000;

    public static string RestartPolicyOrDefault(this Pod pod) => pod.Spec?.RestartPolicy ?? RestartPolicy.Always;

    public static IReadOnlyList<Container> Containers(this Pod pod) => pod.Spec?.Containers ?? [];

    public static IReadOnlyList<Container> InitContainers(this Pod pod) => pod.Spec?.InitContainers ?? [];

    /// <summary>The containers that were added to a running pod to look around in it: as others, but never restarted.</summary>
    public static IReadOnlyList<Container> EphemeralContainers(this Pod pod) =>
        pod.Spec?.EphemeralContainers is { Count: > 0 } added ? [.. added.Select(c => ModelJson.Read<Container>(ModelJson.ToUtf8(c)))] : [];

    /// <summary>Init containers, then containers.</summary>
    public static IEnumerable<Container> AllContainers(this Pod pod) => pod.InitContainers().Concat(pod.Containers());

    /// <summary>All that can run in the pod, ephemeral containers included.</summary>
    public static IEnumerable<Container> EveryContainer(this Pod pod) => pod.AllContainers().Concat(pod.EphemeralContainers());

    public static bool IsOnDisk(this EmptyDirVolumeSource volume) =>
        volume.Medium != StorageMedium.Memory && !Cgroups.HugePageSize.IsMedium(volume.Medium);

    // More than anybody waits for, and less than a timer takes.
    private const long MaxGraceSeconds = 30 * 24 * 3600;

    /// <summary>
    /// Grace of a pod's termination: what its deletion says, else what its spec says, else 30 s; at least 1 s unless deletion asks for 0,
    /// which upstream too rounds up so that a container sees its signal.
    /// </summary>
    public static TimeSpan TerminationGracePeriod(this Pod pod) =>
        Grace(pod.Metadata.DeletionGracePeriodSeconds ?? pod.Spec?.TerminationGracePeriodSeconds ?? 30);

    /// <summary>A grace period as its author wrote it, within what can be waited for.</summary>
    public static TimeSpan Grace(long seconds) => TimeSpan.FromSeconds(Math.Clamp(seconds, 1, MaxGraceSeconds));
}
