namespace Trireme.Kubelet.Volumes;

/// <summary>A volume's comma-separated mount options. As in mount(8), the later of two opposites applies.</summary>
internal sealed class MountOptions(string? text)
{
    private static readonly string[] s_restrictions = ["nodev", "noexec", "nosuid"];
    private static readonly string[] s_accessTimeModes = ["atime", "noatime", "relatime", "strictatime"];
    private static readonly string[] s_otherGeneric =
    [
        "dev",
        "exec",
        "suid",
        "diratime",
        "nodiratime",
        "ro",
        "rw",
        "defaults",
    ];

    public string[] All { get; } =
        (text ?? "").Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    public bool IsReadOnly => Prevails("ro", "rw");

    public string[] Restrictions => Array.FindAll(s_restrictions, flag => Prevails(flag, flag[2..]));

    public string[] AccessTime =>
        [
            .. All.Where(s_accessTimeModes.Contains).TakeLast(1),
            .. Prevails("nodiratime", "diratime") ? ["nodiratime"] : Array.Empty<string>(),
        ];

    /// <summary>The options that a bind mount of a directory does not get.</summary>
    public string[] OfFileSystem => [.. All.Except([.. s_restrictions, .. s_accessTimeModes, .. s_otherGeneric])];

    private bool Prevails(string option, string opposite) =>
        Array.LastIndexOf(All, option) > Array.LastIndexOf(All, opposite);
}
