using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Api.Volumes;

/// <summary>A volume as its CSI driver knows it. Two PersistentVolumes may name the same one.</summary>
/// <param name="Driver">Name of the driver.</param>
/// <param name="Handle">The driver's name for the volume: any text.</param>
public readonly record struct CsiVolumeId(string Driver, string Handle)
{
    private const string Prefix = "kubernetes.io/csi/";

    /// <summary>How a Node lists it in <c>volumesInUse</c> and <c>volumesAttached</c>.</summary>
    public string UniqueName => $"{Prefix}{Driver}^{Handle}";

    /// <summary>Null for a volume that is no driver's.</summary>
    public static CsiVolumeId? Of(PersistentVolume? volume) => volume?.Spec?.Csi is { Driver: { } driver, VolumeHandle: { } handle } ? new(driver, handle) : null;

    /// <summary>Reads a <see cref="UniqueName"/>; null for any other text.</summary>
    public static CsiVolumeId? Parse(string? uniqueName) =>
        uniqueName?.StartsWith(Prefix, StringComparison.Ordinal) == true && uniqueName[Prefix.Length..].Split('^', 2) is [var driver, var handle] ? new(driver, handle) : null;

    /// <summary>SHA-256 in lower-case hex digits: makes a name of any text.</summary>
    public static string Digest(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));

    /// <summary>Name of its VolumeAttachment to a node; some drivers reckon it themselves.</summary>
    public string AttachmentName(string node) => "csi-" + Digest(Handle + Driver + node);
}
