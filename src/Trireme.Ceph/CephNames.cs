namespace Trireme.Ceph;

/// <summary>The names of what Trireme creates in Ceph.</summary>
public static class CephNames
{
    /// <summary>The pool of RBD images, and of the access records of all volumes.</summary>
    public const string VolumePool = "volumes";

    /// <summary>The CephFS file system, whose subvolumes are the ReadWriteMany volumes.</summary>
    public const string FileSystem = "shared";

    public const string FileSystemMetadataPool = "shared-metadata";
    public const string FileSystemDataPool = "shared-data";

    /// <summary>
    /// The features of every image. The exclusive lock is left out: it passes freely between live clients, so it
    /// fences nothing, and snapshots and resizing would wait for a holder that may be dead.
    /// </summary>
    public const string ImageFeatures = "layering,deep-flatten";

    /// <summary>Image metadata: the claim for which the image was created, as NAMESPACE/NAME.</summary>
    public const string ClaimKey = "trireme.claim";

    /// <summary>Image metadata: Filesystem or Block.</summary>
    public const string VolumeModeKey = "trireme.volume-mode";

    /// <summary>The volume attribute with a subvolume's path in <see cref="FileSystem"/>.</summary>
    public const string PathAttribute = "path";
}
