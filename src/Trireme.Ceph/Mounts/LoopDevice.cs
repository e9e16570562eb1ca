namespace Trireme.Ceph.Mounts;

/// <summary>The loop devices of volumes. They are found through sysfs, which a stalled volume cannot block.</summary>
public static class LoopDevice
{
    /// <summary>A size limit that no volume reaches. It marks a device as ours after its file is unmounted.</summary>
    public const string MarkerSizeLimit = "6076276550747243008";

    /// <summary>Returns a new device. Direct I/O keeps a second copy of the data out of the page cache.</summary>
    public static async Task<string> AttachAsync(string file, bool readOnly, CancellationToken cancellationToken)
    {
        if (!File.Exists("/dev/loop-control"))
        {
            // Without systemd, nothing loads the module on demand.
            await HostTool.TryAsync(["modprobe", "loop"], cancellationToken);
        }

        string[] mode = readOnly ? ["--read-only"] : [];
        return await HostTool.RunAsync(
            ["losetup", "--find", "--show", "--direct-io=on", $"--sizelimit={MarkerSizeLimit}", .. mode, file],
            cancellationToken
        );
    }

    /// <summary>Makes a device as large as its file.</summary>
    public static Task RefreshSizeAsync(string device, CancellationToken cancellationToken) =>
        HostTool.RunAsync(["losetup", "--set-capacity", device], cancellationToken);

    internal static IEnumerable<string> BackedBy(string file) =>
        Directory
            .GetDirectories("/sys/block", "loop*")
            .Select(directory => $"/dev/{Path.GetFileName(directory)}")
            .Where(device => Read(device, "backing_file") == file);

    internal static bool IsMarked(string device) => Read(device, "sizelimit") == MarkerSizeLimit;

    internal static bool ClearsItself(string device) => Read(device, "autoclear") != "0";

    private static string Read(string device, string attribute) =>
        ClientDirectory.Read($"/sys/block/{Path.GetFileName(device)}/loop/{attribute}");
}
