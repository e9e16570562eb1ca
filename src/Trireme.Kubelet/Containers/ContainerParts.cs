namespace Trireme.Kubelet.Containers;

/// <summary>What a container is made of, besides what its spec says.</summary>
/// <param name="Image">The image it runs.</param>
/// <param name="Attempt">How often a container of its name was made before.</param>
/// <param name="Volumes">Where the pod's volumes lie, by name.</param>
internal sealed record ContainerParts(Cri.V1.Image Image, int Attempt, IReadOnlyDictionary<string, string> Volumes)
{
    /// <summary>Volumes that are images, by name.</summary>
    public IReadOnlyDictionary<string, ImageVolume> ImageVolumes { get; init; } = new Dictionary<string, ImageVolume>();

    public bool SupportsRecursiveReadOnly { get; init; }

    /// <summary>Id of the container whose processes it shall see; null for none but its own.</summary>
    public string? Target { get; init; }
}
