using System.Globalization;
using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Devices;
using Trireme.Kubelet.Variables;
using Trireme.Kubelet.Volumes;
using Trireme.Primitives;
using Container = Trireme.Api.Models.Core.V1.Container;

namespace Trireme.Kubelet.Containers;

/// <summary>Turns pods and containers into what CRI is asked to make.</summary>
internal sealed class RuntimeConfigFactory(
    KubeletPaths paths, PodDns dns, ICgroupManager cgroups, EnvironmentBuilder environment, UserNamespaces users, long memoryCapacity, bool seccompDefault = false)
{
    private const string DefaultTerminationMessagePath = "/dev/termination-log";

    // Without it a runtime refuses every profile but Unconfined.
    private readonly bool _seccompSupported = File.Exists("/proc/sys/kernel/seccomp/actions_avail");

    private readonly SubPaths _subPaths = new(paths);

    public MountRestrictions? Restrictions { get; init; }

    public DeviceHost? Devices { get; init; }

    public PodSandboxConfig Sandbox(Pod pod, uint attempt)
    {
        var (hostname, domain) = dns.HostnameOf(pod);
        var hostNetwork = pod.Spec?.HostNetwork == true;
        var config = new PodSandboxConfig
        {
            Metadata = new PodSandboxMetadata { Name = pod.Name(), Namespace = pod.Namespace(), Uid = pod.Uid(), Attempt = attempt },

            // A runtime refuses a host name for a pod that has the machine's.
            Hostname = hostNetwork ? "" : pod.Spec?.SetHostnameAsFQDN == true && domain is not null ? $"{hostname}.{domain}" : hostname,
            LogDirectory = paths.PodLog(pod),
            DnsConfig = dns.ConfigOf(pod),
            Linux = new LinuxPodSandboxConfig
            {
                // Always set: statistics of all pods fail when one has none (containerd 1.6).
                CgroupParent = cgroups.PodCgroup(pod),
                SecurityContext = SecurityContexts.ForSandbox(pod, _seccompSupported),
            },
        };
        config.Linux.SecurityContext.NamespaceOptions.UsernsOptions = users.Find(pod.Uid());
        foreach (var sysctl in pod.Spec?.SecurityContext?.Sysctls ?? [])
        {
            config.Linux.Sysctls[Sysctls.Normalize(sysctl.Name!)] = sysctl.Value ?? "";
        }

        if (!hostNetwork)
        {
            config.PortMappings.AddRange(pod.AllContainers().SelectMany(c => c.Ports ?? []).Where(p => p.HostPort > 0).Select(p => new PortMapping
            {
                ContainerPort = p.ContainerPortValue,
                HostPort = p.HostPort,
                HostIp = p.HostIP ?? "",
                Protocol = p.Protocol switch { "UDP" => Cri.V1.Protocol.Udp, "SCTP" => Cri.V1.Protocol.Sctp, _ => Cri.V1.Protocol.Tcp },
            }));
        }

        config.Labels.Add(pod.Metadata.Labels ?? []);
        AddIdentity(config.Labels, pod);
        config.Annotations.Add(pod.Metadata.Annotations ?? []);
        return config;
    }

    /// <param name="pod">The pod with its addresses in the status.</param>
    /// <param name="container">The container to make.</param>
    /// <param name="parts">What it is made of.</param>
    /// <param name="cancellationToken">Ends waiting for objects that variables refer to.</param>
    /// <remarks>Some of its mounts last until <see cref="ReleaseAsync"/>.</remarks>
    /// <exception cref="ContainerConfigException">The spec cannot be met.</exception>
    public async Task<ContainerConfig> ContainerAsync(Pod pod, Container container, ContainerParts parts, CancellationToken cancellationToken)
    {
        var (image, attempt) = (parts.Image, parts.Attempt);
        var space = new ArgumentSpace();
        var variables = await environment.BuildAsync(pod, container, parts.Volumes, space, cancellationToken);
        string Expand(string text) => space.Take(VariableExpansion.Expand(text, name =>
            variables.GetValueOrDefault(name) ?? Devices?.VariableOf(pod, container, name)));

        // With an empty value, the container would get the parent directory and other pods' files.
        string ExpandSubPath(string text) => VariableExpansion.Expand(text, name =>
            variables.GetValueOrDefault(name) is { Length: > 0 } value
                ? value
                : throw new ContainerConfigException($"subPathExpr: missing value for {name}"));
        var config = new ContainerConfig
        {
            Metadata = new ContainerMetadata { Name = container.Name, Attempt = (uint)attempt },
            Image = new ImageSpec { Image = image.Id, UserSpecifiedImage = container.Image ?? "" },
            WorkingDir = container.WorkingDir ?? "",
            LogPath = $"{container.Name}/{attempt}.log",
            Stdin = container.Stdin,
            StdinOnce = container.StdinOnce,
            Tty = container.Tty,
            Linux = new LinuxContainerConfig
            {
                Resources = Resources(pod, container),
                SecurityContext = SecurityContexts.ForContainer(pod, container, image, paths.Seccomp, seccompDefault && _seccompSupported, parts.Target),
            },
        };
        config.Command.AddRange((container.Command ?? []).Select(Expand));
        config.Args.AddRange((container.Args ?? []).Select(Expand));
        config.Envs.AddRange(variables.Select(v => new KeyValue { Key = v.Key, Value = v.Value }));
        if (container.VolumeMounts?.Exists(m => m is { SubPath.Length: > 0 } or { SubPathExpr.Length: > 0 }) == true)
        {
            await BlockingCall.RunAsync(() => AddMounts(config, pod, container, parts, ExpandSubPath));
        }
        else
        {
            AddMounts(config, pod, container, parts, ExpandSubPath);
        }

        config.Devices.AddRange((container.VolumeDevices ?? []).Select(device => DeviceOf(pod, container, device, parts)));
        await (Devices?.ConfigureAsync(config, pod, container, cancellationToken) ?? Task.CompletedTask);
        MapUsers(config, users.Find(pod.Uid()));
        await (Restrictions?.ApplyAsync(config, pod, container, cancellationToken) ?? Task.CompletedTask);
        AddIdentity(config.Labels, pod);
        config.Labels[RuntimeLabels.ContainerName] = container.Name!;
        config.Annotations[RuntimeLabels.ContainerHash] = ContainerHash.Of(container);
        config.Annotations[RuntimeLabels.Resources] = Encoding.UTF8.GetString(ModelJson.ToUtf8(container.Resources ?? new ResourceRequirements()));
        config.Annotations[RuntimeLabels.RestartCount] = attempt.ToString(CultureInfo.InvariantCulture);
        config.Annotations[RuntimeLabels.ImageVolumes] = string.Join(',', parts.ImageVolumes.Values.Select(v => v.Image.Id));
        config.Annotations[RuntimeLabels.TerminationMessagePath] = TerminationMessagePath(container);
        config.Annotations[RuntimeLabels.TerminationMessagePolicy] = container.TerminationMessagePolicy ?? "File";
        config.Annotations[RuntimeLabels.PodTerminationGracePeriod] =
            (pod.Spec?.TerminationGracePeriodSeconds ?? 30).ToString(CultureInfo.InvariantCulture);
        return config;
    }

    /// <summary>What a container of the pod gets of the machine.</summary>
    public LinuxContainerResources Resources(Pod pod, Container container) => PodQos.ContainerResources(pod, container, memoryCapacity, Cgroup.Root.IsUnified);

    /// <summary>Takes down what the runtime needed to start a pod's containers; to be called while none of them is being started.</summary>
    public Task ReleaseAsync(string podUid)
    {
        Restrictions?.Release(podUid);
        return _subPaths.ReleaseAsync(podUid);
    }

    /// <summary>A pod with users of its own sees the files of its volumes as if they were the machine's: the kernel maps them (idmapped mounts).</summary>
    private static void MapUsers(ContainerConfig config, UserNamespace? users)
    {
        if (users is not null)
        {
            config.Linux.SecurityContext.NamespaceOptions.UsernsOptions = users;
            foreach (var mount in config.Mounts)
            {
                mount.UidMappings.AddRange(users.Uids);
                mount.GidMappings.AddRange(users.Gids);
            }
        }
    }

    private static string TerminationMessagePath(Container container) =>
        container.TerminationMessagePath is { Length: > 0 } path ? path : DefaultTerminationMessagePath;

    private static void AddIdentity(Google.Protobuf.Collections.MapField<string, string> labels, Pod pod)
    {
        labels[RuntimeLabels.PodName] = pod.Name();
        labels[RuntimeLabels.PodNamespace] = pod.Namespace();
        labels[RuntimeLabels.PodUid] = pod.Uid();
    }

    private void AddMounts(
        ContainerConfig config, Pod pod, Container container, ContainerParts parts, Func<string, string> expand)
    {
        var index = 0;
        foreach (var mount in container.VolumeMounts ?? [])
        {
            var subPath = mount.SubPathExpr is { Length: > 0 } expression ? expand(expression) : mount.SubPath;
            var containerPath = Path.IsPathRooted(mount.MountPath) ? mount.MountPath : "/" + mount.MountPath;
            var isRecursive = parts.SupportsRecursiveReadOnly && RuntimeSupport.WantsRecursiveReadOnly(mount);
            if (parts.ImageVolumes.TryGetValue(mount.Name!, out var image))
            {
                config.Mounts.Add(string.IsNullOrEmpty(subPath)
                    ? new Mount { ContainerPath = containerPath, Image = new ImageSpec { Image = image.Image.Id }, Readonly = true }
                    : new Mount { ContainerPath = containerPath, HostPath = BindPart(pod, container, index++, image, subPath), Readonly = true });
                config.Mounts[^1].RecursiveReadOnly = isRecursive;
                continue;
            }

            if (!parts.Volumes.TryGetValue(mount.Name!, out var place))
            {
                throw new ContainerConfigException($"cannot find volume \"{mount.Name}\" to mount into container \"{container.Name}\"");
            }

            config.Mounts.Add(new Mount
            {
                ContainerPath = containerPath,
                HostPath = string.IsNullOrEmpty(subPath) ? place : Bind(pod, container, index++, place, subPath, mount.MountPropagation),
                Readonly = mount.ReadOnly || IsReadOnly(pod.Spec?.Volumes?.Find(v => v.Name == mount.Name)),
                RecursiveReadOnly = isRecursive,
                Propagation = mount.MountPropagation switch
                {
                    MountPropagationMode.HostToContainer => MountPropagation.PropagationHostToContainer,
                    MountPropagationMode.Bidirectional => MountPropagation.PropagationBidirectional,
                    _ => MountPropagation.PropagationPrivate,
                },
            });
        }

        if (config.Mounts.All(m => m.ContainerPath != "/etc/hosts"))
        {
            config.Mounts.Add(new Mount { ContainerPath = "/etc/hosts", HostPath = WriteEtcHosts(pod) });
        }

        var message = paths.TerminationMessage(pod.Uid(), container.Name!, (uint)parts.Attempt);
        Directory.CreateDirectory(Path.GetDirectoryName(message)!);
        File.WriteAllText(message, "");
        File.SetUnixFileMode(message, (UnixFileMode)0x1B6); // 0666: a container writes it as whatever user it runs
        config.Mounts.Add(new Mount { ContainerPath = TerminationMessagePath(container), HostPath = message });
    }

    /// <summary>What the kubelet writes itself, and what was claimed for reading, is not written by containers.</summary>
    private static bool IsReadOnly(Volume? volume) =>
        volume is not null && (VolumePayload.Handles(volume) || volume.PersistentVolumeClaim?.ReadOnly == true || volume.Csi?.ReadOnly == true || volume.Nfs?.ReadOnly == true);

    /// <summary>Only a claim stands for a device: with the path of any other volume the runtime would hand out all devices below it.</summary>
    private static Device DeviceOf(Pod pod, Container container, VolumeDevice device, ContainerParts parts) =>
        pod.Spec?.Volumes?.Find(v => v.Name == device.Name) is { } volume && (volume.PersistentVolumeClaim ?? (object?)volume.Ephemeral) is not null
        && parts.Volumes.TryGetValue(device.Name!, out var place)
            ? new Device { ContainerPath = device.DevicePath, HostPath = place, Permissions = IsReadOnly(volume) ? "r" : "mrw" }
            : throw new ContainerConfigException($"cannot find volume \"{device.Name}\" to pass into container \"{container.Name}\"");

    private string BindPart(Pod pod, Container container, int index, ImageVolume image, string subPath) => image.Place is { } place
        ? Bind(pod, container, index, place, subPath, null, isImage: true)
        : throw new ContainerConfigException($"the runtime did not report a mount point for image {image.Image.Id}");

    private string Bind(Pod pod, Container container, int index, string volume, string subPath, string? propagation, bool isImage = false)
    {
        try
        {
            return _subPaths.Bind(pod.Uid(), container.Name!, index, volume, subPath, shared: propagation == MountPropagationMode.Bidirectional, make: !isImage);
        }
        catch (Exception e) when (e is VolumeException or UnauthorizedAccessException) // NFS may refuse root.
        {
            throw new ContainerConfigException(e.Message);
        }
    }

    private string WriteEtcHosts(Pod pod)
    {
        var (hostname, domain) = dns.HostnameOf(pod);
        var path = paths.EtcHosts(pod.Uid());
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        var ips = (pod.Status?.PodIPs ?? []).Select(ip => ip.Ip!).ToList();

        // Running containers have the file itself mounted. So it is written in place, and only if it changes: they would see it empty meanwhile.
        var content = EtcHosts.Compose(pod, ips, hostname, domain);
        if (!File.Exists(path) || File.ReadAllText(path) != content)
        {
            File.WriteAllText(path, content);
        }

        File.SetUnixFileMode(path, (UnixFileMode)0x1A4); // 0644
        return path;
    }
}
