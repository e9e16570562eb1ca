using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Containers;

/// <summary>Which AppArmor profile a container asks for, and whether this machine can hold it to one.</summary>
/// <param name="enabled">Where the kernel says whether it knows AppArmor.</param>
/// <remarks>https://kubernetes.io/docs/tutorials/security/apparmor/</remarks>
internal sealed class AppArmor(string enabled = "/sys/module/apparmor/parameters/enabled")
{
    private const string AnnotationPrefix = "container.apparmor.security.beta.kubernetes.io/";
    private const string Localhost = "localhost/";

    /// <summary>The container's own profile, else what the annotation of older manifests says, else its pod's; null for what the runtime does by default.</summary>
    public static AppArmorProfile? ProfileOf(Pod pod, Container container) =>
        container.SecurityContext?.AppArmorProfile
        ?? (pod.Metadata.Annotations?.GetValueOrDefault(AnnotationPrefix + container.Name) switch
        {
            "runtime/default" => new AppArmorProfile { Type = AppArmorProfileType.RuntimeDefault },
            "unconfined" => new AppArmorProfile { Type = AppArmorProfileType.Unconfined },
            { } name when name.StartsWith(Localhost, StringComparison.Ordinal) => new AppArmorProfile { Type = AppArmorProfileType.Localhost, LocalhostProfile = name[Localhost.Length..] },
            _ => null,
        })
        ?? pod.Spec?.SecurityContext?.AppArmorProfile;

    /// <summary>Why a pod cannot run here: without AppArmor it would do more than its author allows it. Null when it can.</summary>
    public WaitingReason? Refuse(Pod pod) =>
        pod.AllContainers().Any(c => ProfileOf(pod, c) is { } profile && profile.Type != AppArmorProfileType.Unconfined) && !IsEnabled()
            ? new WaitingReason("AppArmor", "Cannot enforce AppArmor: AppArmor is not enabled on the host")
            : null;

    private bool IsEnabled() => File.Exists(enabled) && File.ReadAllText(enabled).StartsWith('Y');
}
