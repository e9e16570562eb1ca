namespace Trireme.Ceph;

public enum VolumeKind
{
    Rbd,
    CephFs,
}

/// <summary>A CSI volume handle: <c>rbd/NAME</c> for an image, or <c>cephfs/NAME</c> for a subvolume.</summary>
public readonly record struct VolumeHandle(VolumeKind Kind, string Name)
{
    /// <summary>POOL/NAME, as the rbd command takes it.</summary>
    public string ImageSpec => $"{CephNames.VolumePool}/{Name}";

    /// <summary>Returns null unless the text is a handle with a valid name.</summary>
    public static VolumeHandle? Parse(string? text) =>
        text?.Split('/') switch
        {
            ["rbd", var name] when IsValidName(name) => new VolumeHandle(VolumeKind.Rbd, name),
            ["cephfs", var name] when IsValidName(name) => new VolumeHandle(VolumeKind.CephFs, name),
            _ => null,
        };

    /// <summary>Whether a name is safe in a path, an option list and a command line.</summary>
    public static bool IsValidName(string name) =>
        name.Length is > 0 and <= 128
        && char.IsAsciiLetterOrDigit(name[0])
        && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.');

    public override string ToString() => Kind == VolumeKind.Rbd ? $"rbd/{Name}" : $"cephfs/{Name}";
}
