namespace Trireme.Ceph;

/// <summary>A CSI snapshot handle: <c>VOLUME-HANDLE@snapshot-ID</c>. The snapshot outlives that volume.</summary>
public readonly record struct SnapshotHandle(VolumeHandle Volume, string Name)
{
    /// <summary>Starts the name of every image and CephFS snapshot that backs a VolumeSnapshot.</summary>
    public const string Prefix = "snapshot-";

    /// <summary>Returns null unless the text is a handle with valid names.</summary>
    public static SnapshotHandle? Parse(string? text) =>
        text?.Split('@') is [var source, var name]
        && VolumeHandle.Parse(source) is { } volume
        && VolumeHandle.IsValidName(name)
        && name.StartsWith(Prefix, StringComparison.Ordinal)
            ? new SnapshotHandle(volume, name)
            : null;

    public override string ToString() => $"{Volume}@{Name}";
}
