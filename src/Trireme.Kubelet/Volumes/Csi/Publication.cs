using System.Text.Json.Serialization;
using Trireme.Api.Volumes;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>The furthest that a driver may have got with a volume: all up to it has to be undone.</summary>
internal enum Reach
{
    Nothing,
    Staged,
    Published,
}

/// <summary>One volume of a driver for one pod: all that it takes to undo it without the pod, and without the API.</summary>
/// <param name="PodUid">Uid of the pod.</param>
/// <param name="Name">Of the PersistentVolume; of the pod's volume for one that is written into the pod.</param>
/// <param name="Driver">Name of the driver.</param>
/// <param name="Handle">The driver's name for the volume.</param>
/// <param name="IsBlock">Whether it is a device rather than a file system.</param>
internal sealed record Publication(string PodUid, string Name, string Driver, string Handle, bool IsBlock)
{
    private const string Plugin = "plugins/kubernetes.io/csi";

    /// <summary>Whether the volume has to be attached to the node for it.</summary>
    public bool IsAttached { get; init; }

    /// <summary>Whether the driver prepares the volume once for all pods of the node.</summary>
    public bool IsStaged { get; init; }

    public Reach Reach { get; init; }

    /// <summary>What the driver said when it attached the volume.</summary>
    public Dictionary<string, string>? Context { get; init; }

    [JsonIgnore]
    public CsiVolumeId Id => new(Driver, Handle);

    /// <summary>Where the pod gets it, below the kubelet's folder. Kubernetes' layout, as <see cref="Staging"/>: drivers and backup programs go by it.</summary>
    [JsonIgnore]
    public string Target => IsBlock ? $"{Plugin}/volumeDevices/publish/{Name}/{PodUid}" : $"pods/{PodUid}/volumes/kubernetes.io~csi/{Name}/mount";

    /// <summary>Where it is prepared, below the kubelet's folder; null if it is not.</summary>
    [JsonIgnore]
    public string? Staging => !IsStaged ? null : IsBlock ? $"{Plugin}/volumeDevices/staging/{Name}" : $"{Plugin}/{Driver}/{CsiVolumeId.Digest(Handle)}/globalmount";
}

[JsonSerializable(typeof(Publication))]
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true, RespectRequiredConstructorParameters = true)]
internal sealed partial class PublicationJson : JsonSerializerContext;
