using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Variables;
using Trireme.Kubelet.Volumes;
using Trireme.Primitives;
using Container = Trireme.Api.Models.Core.V1.Container;

namespace Trireme.Kubelet.Containers;

/// <summary>Applies the generic mount options of PersistentVolumes, such as ro and noexec, inside containers.</summary>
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
            if (await SourceOfAsync(pod, requested.Name, cancellationToken) is not { } source)
            {
                continue;
            }

            var options = new MountOptions(source.MountOptions);
            mount.Readonly |= options.IsReadOnly;
            var obstacle = ObstacleTo(mount);
            if (obstacle is not null && options.Restrictions is [var first, ..])
            {
                throw new ContainerConfigException($"mount option {first} of volume \"{requested.Name}\" {obstacle}");
            }

            // A directory has no mount of its own from which the container could inherit these.
            var accessTime = source is { OfDriver: null, Nfs: null } ? options.AccessTime : [];
            string[] flags = [.. options.Restrictions, .. accessTime];
            if (obstacle is null && flags.Length > 0)
            {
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
        var readOnly = mount.RecursiveReadOnly ? "rro" : "ro";
        string[] options = ["rbind", propagation, mount.Readonly ? readOnly : "rw", .. flags];
        return new JsonObject
        {
            ["hostPath"] = mount.HostPath,
            ["containerPath"] = mount.ContainerPath,
            ["type"] = "bind",
            ["options"] = new JsonArray([.. options.Select(option => JsonValue.Create(option))]),
        };
    }

    private async Task<HostVolume?> SourceOfAsync(Pod pod, string? name, CancellationToken cancellationToken) =>
        pod.Spec?.Volumes?.Find(v => v.Name == name) is { } volume && VolumeClaims.NameOf(pod, volume) is { } claim
            ? await claims.FindPathAsync(pod, claim, volume.Ephemeral is not null, cancellationToken)
            : null;

    private string? ObstacleTo(Mount mount)
    {
        // A CDI mount has no ID mappings.
        if (mount.UidMappings.Count > 0)
        {
            return "cannot be enforced with hostUsers: false";
        }

        // containerd 1 ignores CDI devices by default. The version is empty until the runtime has answered.
        var runtime = runtimeVersion();
        var lacksCdi = runtime.Length == 0 || runtime.StartsWith("containerd://1.", StringComparison.Ordinal);
        return lacksCdi ? "can be enforced only by containerd 2 or later" : null;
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
        AtomicFile.Write(file, Encoding.UTF8.GetBytes(spec.ToJsonString()), durable: false);
    }

    private string SpecFile(string podUid) => Path.Combine(specDirectory, $"trireme-mounts-{podUid}.json");
}
