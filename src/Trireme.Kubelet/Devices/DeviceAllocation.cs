using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Devices.Wire;

namespace Trireme.Kubelet.Devices;

/// <summary>The devices of one resource that a container has.</summary>
/// <param name="Container">The container's name.</param>
/// <param name="Resource">For example <c>example.com/gpu</c>.</param>
/// <param name="Devices">Each device's ID with its NUMA nodes.</param>
/// <param name="NeedsPreStart">Whether the plugin must be called before each start.</param>
/// <param name="Edits">The plugin's <see cref="ContainerEdits"/> in Protobuf.</param>
internal sealed record DeviceAllocation(
    string Container,
    string Resource,
    Dictionary<string, long[]> Devices,
    bool NeedsPreStart,
    byte[] Edits
)
{
    public string? Variable(string name) => ContainerEdits.Parser.ParseFrom(Edits).Envs.GetValueOrDefault(name);

    /// <summary>Adds what the plugin asked for. The pod's own variables, mounts and devices take precedence.</summary>
    public void ApplyTo(ContainerConfig config, KubeletPaths paths)
    {
        var edits = ContainerEdits.Parser.ParseFrom(Edits);
        foreach (var (name, value) in edits.Envs.Where(added => config.Envs.All(own => own.Key != added.Key)))
        {
            config.Envs.Add(new KeyValue { Key = name, Value = value });
        }

        foreach (
            var mount in edits.Mounts.Where(added => config.Mounts.All(own => own.ContainerPath != added.ContainerPath))
        )
        {
            config.Mounts.Add(
                new Mount
                {
                    ContainerPath = mount.ContainerPath,
                    HostPath = paths.Meant(mount.HostPath),
                    Readonly = mount.ReadOnly,
                }
            );
        }

        foreach (
            var node in edits.Devices.Where(added =>
                config.Devices.All(own => own.ContainerPath != added.ContainerPath)
            )
        )
        {
            config.Devices.Add(
                new Device
                {
                    ContainerPath = node.ContainerPath,
                    HostPath = node.HostPath,
                    Permissions = node.Permissions,
                }
            );
        }

        foreach (var (name, value) in edits.Annotations)
        {
            config.Annotations.TryAdd(name, value);
        }

        config.CdiDevices.AddRange(edits.CdiDevices.Select(device => new CDIDevice { Name = device.Name }));
    }
}
