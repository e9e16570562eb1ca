using Grpc.Core;
using Trireme.Ceph;
using Trireme.Kubelet.Volumes.Csi.V1;

namespace Trireme.Volumes.Nodes;

/// <summary>A validated request for a volume.</summary>
/// <param name="Handle">The volume.</param>
/// <param name="IsBlock">Whether pods get the raw device.</param>
/// <param name="IsReadOnly">Whether the whole node may only read.</param>
/// <param name="FileSystem">The type for a blank image; empty for the default.</param>
/// <param name="MountOptions">One option per item.</param>
/// <param name="CephFsPath">The directory of a CephFS volume.</param>
internal sealed record VolumeSpec(
    VolumeHandle Handle,
    bool IsBlock,
    bool IsReadOnly,
    string FileSystem,
    string[] MountOptions,
    string CephFsPath
)
{
    private static readonly string[] s_bindOptions =
    [
        "defaults",
        "ro",
        "rw",
        "nodev",
        "noexec",
        "nosuid",
        "noatime",
        "nodiratime",
        "relatime",
        "strictatime",
    ];

    /// <summary>The options that belong to each mount point, and not to the file system.</summary>
    public IEnumerable<string> BindOptions => MountOptions.Intersect(s_bindOptions);

    public static VolumeHandle ParseHandle(string id) =>
        VolumeHandle.Parse(id) ?? throw Invalid($"volume handle \"{id}\" must be rbd/NAME or cephfs/NAME");

    /// <exception cref="RpcException">The request is invalid.</exception>
    public static VolumeSpec Parse(
        string id,
        VolumeCapability? capability,
        IReadOnlyDictionary<string, string> attributes
    )
    {
        if (capability is null or { Block: null, Mount: null })
        {
            throw Invalid("the volume capability is missing");
        }

        var mode = capability.AccessMode?.Mode;
        var options = string.Join(',', capability.Mount?.MountFlags.ToArray() ?? []);
        var spec = new VolumeSpec(
            ParseHandle(id),
            IsBlock: capability.Block is not null,
            IsReadOnly: mode == Access.MultiNodeReaderOnly,
            capability.Mount?.FsType ?? "",
            options.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries),
            attributes.GetValueOrDefault(CephNames.PathAttribute, "")
        );
        var problem = spec.Handle.Kind == VolumeKind.Rbd ? spec.CheckRbd(mode) : spec.CheckCephFs();
        return problem is null ? spec : throw Invalid(problem);
    }

    public static RpcException Invalid(string message) => new(new Status(StatusCode.InvalidArgument, message));

    private string? CheckRbd(Access? mode)
    {
        if (!IsBlock && mode == Access.MultiNodeMultiWriter)
        {
            return "a file system on an RBD image cannot be ReadWriteMany";
        }

        return FileSystem is "" or "ext4" or "xfs"
            ? null
            : $"fsType \"{FileSystem}\" is not supported: use xfs or ext4";
    }

    private string? CheckCephFs()
    {
        if (IsBlock)
        {
            return "a CephFS volume cannot have volumeMode Block";
        }

        // Fencing goes by the handle, so the path must not lead to another volume.
        var parts = CephFsPath.Split('/');
        if (parts[0].Length > 0 || !parts.Contains(Handle.Name) || parts.Contains(".."))
        {
            return $"volume attribute \"{CephNames.PathAttribute}\" must be the path of subvolume {Handle.Name}";
        }

        // The two CephFS clients share no other options, and some would let a fenced client reconnect.
        return MountOptions.Except(s_bindOptions).FirstOrDefault() is { } option
            ? $"mount option \"{option}\" is not supported on CephFS: use only generic ones, such as noatime"
            : null;
    }
}
