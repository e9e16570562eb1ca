using System.Text.RegularExpressions;
using Trireme.Ceph.Mounts;

namespace Trireme.Volumes.Nodes;

/// <summary>Creates file systems that Linux 5.10 and its tools can use, because a volume may move to any node.</summary>
/// <remarks>The defaults of mkfs follow the newest kernels instead.</remarks>
internal static partial class PortableFormat
{
    // "none" first clears what mke2fs.conf enables.
    private const string Ext4Features =
        "none,has_journal,ext_attr,resize_inode,dir_index,filetype,extent,64bit,flex_bg,sparse_super,large_file,"
        + "huge_file,dir_nlink,extra_isize,metadata_csum";

    private static readonly string[] s_xfsFeatures =
    [
        "bigtime",
        "crc",
        "finobt",
        "ftype",
        "inobtcount",
        "projid32bit",
        "reflink",
        "sparse",
    ];

    public static async Task<string[]> CommandAsync(
        FileSystemType type,
        string device,
        CancellationToken cancellationToken
    )
    {
        if (type != FileSystemType.Xfs)
        {
            string[] extended = ["-E", "nodiscard,lazy_journal_init=1"];
            return ["mkfs.ext4", "-q", "-F", "-m0", "-b4096", "-I256", "-O", Ext4Features, .. extended, device];
        }

        // mkfs.xfs refuses to turn off a feature that it does not know, and Debian 12's profiles for it are invalid.
        var usage = (await HostTool.TryAsync(["mkfs.xfs"], cancellationToken)).Errors;
        return ["mkfs.xfs", "-q", "-f", "-K", .. XfsOptions(usage), device];
    }

    /// <summary>Turns off every switch in the usage text that is not known to be portable.</summary>
    /// <exception cref="IOException">The text has another form.</exception>
    internal static List<string> XfsOptions(string usage)
    {
        var switches = (
            from section in Section().Matches(usage)
            from feature in Switch().Matches(section.Groups["options"].Value)
            select (Flag: section.Groups["flag"].Value, Name: feature.Groups["name"].Value)
        ).ToList();
        return switches.Exists(feature => feature.Name == "crc")
            ? [.. switches.Where(f => !s_xfsFeatures.Contains(f.Name)).SelectMany(f => new[] { f.Flag, $"{f.Name}=0" })]
            : throw new IOException($"cannot tell the features of mkfs.xfs: {usage.Split('\n')[0]}");
    }

    [GeneratedRegex(@"\[(?<flag>-[min]) (?<options>[^\]]*)\]")]
    private static partial Regex Section();

    [GeneratedRegex(@"(?<name>\w+)=0\|1(?!\|)")]
    private static partial Regex Switch();
}
