using System.Globalization;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet;

/// <summary>Where things lie under the kubelet's root directory; the same layout as upstream's where tools know it.</summary>
public sealed record KubeletPaths(string Root, string PodLogs)
{
    /// <summary>Where manifests of storage drivers expect the root directory.</summary>
    public const string UsualRoot = "/var/lib/kubelet";

    /// <inheritdoc cref="KubeletOptions.TranslateHostPath"/>
    public Func<string, string>? TranslateHostPath { get; init; }

    public string Pods => Path.Combine(Root, "pods");

    /// <summary>Sockets of drivers, and volumes that they have prepared for the node.</summary>
    public string Plugins => Path.Combine(Root, "plugins");

    /// <summary>Sockets by which drivers make themselves known.</summary>
    public string PluginRegistry => Path.Combine(Root, "plugins_registry");

    /// <summary>Sockets of device plugins, and the one at which they register.</summary>
    public string DevicePlugins => Path.Combine(Root, "device-plugins");

    /// <summary>Holds the socket of the pod resources API.</summary>
    public string PodResources => Path.Combine(Root, "pod-resources");

    public string Checkpoints => Path.Combine(Root, "checkpoints");

    /// <summary>Volumes that this node made for claims; they outlive their pods.</summary>
    public string LocalVolumes => Path.Combine(Root, "local-volumes");

    /// <summary>Held in memory: what nobody shall find on a disk. It outlives the kubelet and is gone with the machine's power.</summary>
    public string Memory => Path.Combine(Root, "memory");

    /// <summary>As <see cref="Checkpoints"/>, for what is secret and not encrypted.</summary>
    public string SecretCheckpoints => Path.Combine(Memory, "checkpoints");

    /// <summary>As <see cref="Checkpoints"/>, for Secrets and tokens that are encrypted.</summary>
    public string SealedCheckpoints => Path.Combine(Root, "sealed-checkpoints");

    /// <summary>Localhost seccomp profiles.</summary>
    public string Seccomp => Path.Combine(Root, "seccomp");

    /// <summary>What a manifest means by a path of the machine: <see cref="UsualRoot"/>, and the folders in it that drivers use, are this kubelet's, wherever that is.</summary>
    /// <remarks>It does not rely on links on the machine, because the place may be another kubelet's.</remarks>
    public string Meant(string path) => path.Split('/', StringSplitOptions.RemoveEmptyEntries) switch
    {
        ["var", "lib", "kubelet"] => Root,
        ["var", "lib", "kubelet", "pods" or "seccomp" or "plugins" or "plugins_registry" or "device-plugins" or "pod-resources", ..] parts => Path.Combine([Root, .. parts[3..]]),
        _ => TranslateHostPath?.Invoke(path) ?? path,
    };

    public string Pod(string uid) => Path.Combine(Pods, uid);

    public string Volumes(string uid) => Path.Combine(Pod(uid), "volumes");

    /// <summary>Where drivers mount the volumes of a pod.</summary>
    public string DriverVolumes(string uid) => Path.Combine(Volumes(uid), "kubernetes.io~csi");

    /// <summary>Holds a mount point for each of the pod's NFS volumes.</summary>
    public string NfsVolumes(string uid) => Path.Combine(Volumes(uid), "kubernetes.io~nfs");

    /// <summary>Holds a mount point for each of the pod's local volumes on a block device.</summary>
    public string LocalDevices(string uid) => Path.Combine(Volumes(uid), "kubernetes.io~local-device");

    /// <summary>Volumes of a pod that may hold secrets.</summary>
    public string SecretVolumes(string uid) => Path.Combine(Memory, "volumes", uid);

    /// <param name="uid">Uid of the pod.</param>
    /// <param name="plugin">Short name of the volume's kind, for example <c>empty-dir</c>.</param>
    /// <param name="name">Name of the volume in the pod.</param>
    public string Volume(string uid, string plugin, string name) => Path.Combine(Volumes(uid), $"kubernetes.io~{plugin}", name);

    /// <summary>Holds the parts of volumes that containers are about to get; no pod can write here.</summary>
    public string SubPaths(string uid) => Path.Combine(Pod(uid), "volume-subpaths");

    public string EtcHosts(string uid) => Path.Combine(Pod(uid), "etc-hosts");

    /// <summary>What one run of a container leaves to say.</summary>
    public string TerminationMessage(string uid, string container, uint attempt) =>
        Path.Combine(Pod(uid), "containers", container, attempt.ToString(CultureInfo.InvariantCulture) + ".message");

    /// <summary>Log directory of a pod, as the sandbox gets it.</summary>
    public string PodLog(Pod pod) => PodLog(pod.Namespace(), pod.Name(), pod.Uid());

    public string PodLog(string @namespace, string name, string uid) => Path.Combine(PodLogs, $"{@namespace}_{name}_{uid}");
}
