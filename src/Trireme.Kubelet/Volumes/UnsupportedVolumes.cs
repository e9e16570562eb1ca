using System.Text.Json.Nodes;

namespace Trireme.Kubelet.Volumes;

/// <summary>Explains why a volume of an in-tree type is not mounted.</summary>
internal static class UnsupportedVolumes
{
    /// <param name="json">A pod's volume, or the spec of a PersistentVolume.</param>
    public static VolumeException Error(ReadOnlySpan<byte> json)
    {
        var type = JsonNode
            .Parse(json)!
            .AsObject()
            .FirstOrDefault(field =>
                field is { Value: JsonObject, Key: not ("capacity" or "claimRef" or "nodeAffinity") }
            )
            .Key;
        var advice = type switch
        {
            "iscsi" or "fc" => "install a CSI driver, or attach the disk to one node and use a local PersistentVolume",
            "gitRepo" => "clone into an emptyDir from an init container",
            _ => "install its CSI driver and use a csi volume",
        };
        return new VolumeException($"volume type \"{type}\" is not supported: {advice}");
    }
}
