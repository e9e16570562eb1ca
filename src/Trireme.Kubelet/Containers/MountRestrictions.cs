using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Variables;
using Trireme.Kubelet.Volumes;
using Container = Trireme.Api.Models.Core.V1.Container;

namespace Trireme.Kubelet.Containers;

/// <summary>Enforces the mount options nodev, noexec and nosuid of PersistentVolumes inside containers.</summary>
/// <remarks>
/// runc clears these flags when it binds a volume, and a CRI mount cannot ask for them. A mount in a Container Device
/// Interface (CDI) spec can, and it replaces the CRI mount at the same path.
/// </remarks>
internal sealed class MountRestrictions(
    IPersistentVolumes claims,
    Func<string> runtimeVersion,
    string specDirectory = "/var/run/cdi"
)
{
    private const string Kind = "trireme.dev/mounts";

    private static readonly string[] s_flags = ["nodev", "noexec", "nosuid"];

    /// <summary>Restricts the container's mounts. The spec file stays until <see cref="Release"/>.</summary>
    /// <exception cref="ContainerConfigException">A restriction cannot be enforced.</exception>
    public async Task ApplyAsync(
        ContainerConfig config,
        Pod pod,
        Container container,
        CancellationToken cancellationToken
    )
    {
        JsonArray restricted = [];

        // The CRI mounts start with the container's volume mounts, in the same order.
        foreach (var (requested, mount) in (container.VolumeMounts ?? []).Zip(config.Mounts))
        {
            if (await FlagsOfAsync(pod, requested.Name, cancellationToken) is [var first, ..] flags)
            {
                RequireSupport(mount, $"mount option {first} of volume \"{requested.Name}\"");
                restricted.Add((JsonNode)CdiMount(mount, flags));
            }
        }

        if (restricted.Count > 0)
        {
            var name = $"{pod.Uid()}-{container.Name}-{config.Metadata.Attempt}";
            WriteSpec(SpecFile(pod.Uid()), name, restricted);
            config.CdiDevices.Add(new CDIDevice { Name = $"{Kind}={name}" });
        }
    }

    /// <summary>The runtime reads a spec only while it creates the container.</summary>
    public void Release(string podUid)
    {
        if (File.Exists(SpecFile(podUid)))
        {
            File.Delete(SpecFile(podUid));
        }
    }

    private static JsonObject CdiMount(Mount mount, string[] flags)
    {
        var propagation = mount.Propagation switch
        {
            MountPropagation.PropagationHostToContainer => "rslave",
            MountPropagation.PropagationBidirectional => "rshared",
            _ => "rprivate",
        };
        string[] options = ["rbind", propagation, mount.Readonly ? "ro" : "rw", .. flags];
        return new JsonObject
        {
            ["hostPath"] = mount.HostPath,
            ["containerPath"] = mount.ContainerPath,
            ["type"] = "bind",
            ["options"] = new JsonArray([.. options.Select(option => JsonValue.Create(option))]),
        };
    }

    private async Task<string[]> FlagsOfAsync(Pod pod, string? name, CancellationToken cancellationToken)
    {
        var volume = pod.Spec?.Volumes?.Find(v => v.Name == name);
        if (volume is null || VolumeClaims.NameOf(pod, volume) is not { } claim)
        {
            return [];
        }

        var source = await claims.FindPathAsync(pod, claim, volume.Ephemeral is not null, cancellationToken);
        var options = (source.MountOptions ?? "").Split(',', StringSplitOptions.TrimEntries);

        // As in mount(8), the later of "noexec" and "exec" applies.
        return Array.FindAll(s_flags, flag => Array.LastIndexOf(options, flag) > Array.LastIndexOf(options, flag[2..]));
    }

    private void RequireSupport(Mount mount, string option)
    {
        // A CDI mount has no ID mappings.
        if (mount.UidMappings.Count > 0)
        {
            throw new ContainerConfigException($"{option} cannot be enforced with hostUsers: false");
        }

        // containerd 1 ignores CDI devices by default. The version is empty until the runtime has answered.
        var runtime = runtimeVersion();
        if (runtime.Length == 0 || runtime.StartsWith("containerd://1.", StringComparison.Ordinal))
        {
            throw new ContainerConfigException($"{option} can be enforced only by containerd 2 or later");
        }
    }

    private void WriteSpec(string file, string name, JsonArray mounts)
    {
        var device = new JsonObject
        {
            ["name"] = name,
            ["containerEdits"] = new JsonObject { ["mounts"] = mounts },
        };
        var spec = new JsonObject
        {
            ["cdiVersion"] = "0.5.0",
            ["kind"] = Kind,
            ["devices"] = new JsonArray(device),
        };
        Directory.CreateDirectory(specDirectory);
        File.WriteAllText(file + ".tmp", spec.ToJsonString());
        File.Move(file + ".tmp", file, overwrite: true);
    }

    private string SpecFile(string podUid) => Path.Combine(specDirectory, $"trireme-mounts-{podUid}.json");
}
