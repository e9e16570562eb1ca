namespace Trireme.Component.Files;

/// <summary>How GNU tar restores a volume's files from standard input.</summary>
/// <remarks>Pass its input through a <see cref="TarCheck"/>, and give it an empty directory.</remarks>
public static class TarExtraction
{
    public const string Program = "tar";

    /// <summary>Without these, the user's options would apply and names be converted to the locale's encoding.</summary>
    public static IReadOnlyDictionary<string, string?> Environment { get; } =
        new Dictionary<string, string?> { ["TAR_OPTIONS"] = null, ["LC_ALL"] = "C" };

    /// <summary>Two empty blocks end an archive.</summary>
    public static byte[] End() => new byte[2 * TarHeader.BlockLength];

    public static string[] Arguments(string directory) =>
        [
            "--extract",
            "--file=-",
            "--blocking-factor=512", // By default, it reads and writes only 10 KiB at a time.
            "--read-full-records",
            "--numeric-owner",
            "--same-owner",
            "--same-permissions",
            "--xattrs",
            "--xattrs-include=*",
            "--xattrs-exclude=ceph.*",
            "--delay-directory-restore",
            "--warning=no-timestamp",
            $"--directory={directory}",
        ];
}
