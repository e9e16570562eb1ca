using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Primitives;

namespace Trireme.Ceph.Mounts;

/// <summary>The directory of one Ceph client, which serves one volume on this node and is never reopened.</summary>
/// <remarks>Devices and processes are always looked up in the kernel, because their numbers are reused.</remarks>
public sealed partial record ClientDirectory(string Root, VolumeHandle Volume)
{
    public const string RbdDaemon = "qemu-storage-daemon";
    public const string CephFsDaemon = "ceph-fuse";
    private const int NoSuchProcess = 3;
    private const int NoSuchDevice = 19;

    /// <summary>Where the userspace RBD client exports the image.</summary>
    public string Export => Path.Combine(Root, "export");

    /// <summary>Where the file system is mounted. Pods get bind mounts of it.</summary>
    public string Mount => Path.Combine(Root, "globalmount");

    /// <summary>Whether staging completed and closing has not begun.</summary>
    public bool IsReady
    {
        get => Has("ready");
        set => Mark("ready", value);
    }

    /// <summary>Whether containers may have been given the raw device.</summary>
    public bool IsRawBlock
    {
        get => Has("block");
        set => Mark("block", value);
    }

    /// <summary>Whether its file system was mounted for writing.</summary>
    public bool IsWritable
    {
        get => Has("writable");
        set => Mark("writable", value);
    }

    public bool UsesKernel
    {
        get => Has("kernel");
        set => Mark("kernel", value);
    }

    /// <summary>An argument for mount. With _netdev, systemd unmounts a volume before it stops the network.</summary>
    /// <remarks>It knows CephFS by its type.</remarks>
    public string MountTableArgument => UsesKernel && Volume.Kind == VolumeKind.Rbd ? "--options=_netdev" : "--no-mtab";

    /// <summary>The client's address in Ceph, as IP:0/NONCE; null until it is saved.</summary>
    public string? Address => FindAddress(Read(Path.Combine(Root, "address")));

    public static ClientDirectory Create(string kubeletRoot, VolumeHandle volume)
    {
        var name = $"{volume.ToString().Replace('/', '+')}+{Guid.NewGuid():N}";
        var client = new ClientDirectory(Path.Combine(ParentOf(kubeletRoot), name), volume);
        Directory.CreateDirectory(ParentOf(kubeletRoot));
        Directory.CreateDirectory(
            client.Root,
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
        );
        Directory.CreateDirectory(client.Mount);
        return client;
    }

    /// <param name="kubeletRoot">The kubelet's directory, without symbolic links.</param>
    public static List<ClientDirectory> List(string kubeletRoot) => [.. ListIn(ParentOf(kubeletRoot))];

    /// <summary>The first client address in a text, without its protocol prefix.</summary>
    public static string? FindAddress(string text) =>
        AddressPattern().Match(text) is { Success: true } match ? match.Value : null;

    public void SaveAddress(string address) =>
        AtomicFile.Write(Path.Combine(Root, "address"), Encoding.ASCII.GetBytes(address), durable: true);

    /// <summary>The path of the client's block device, if it has one.</summary>
    public string? FindDevice()
    {
        if (Volume.Kind != VolumeKind.Rbd)
        {
            return null;
        }

        if (!UsesKernel)
        {
            return LoopDevice.BackedBy(Export).FirstOrDefault();
        }

        var mapping = Subdirectories("/sys/bus/rbd/devices", "*").FirstOrDefault(IsOwnMapping);
        return mapping is null ? null : $"/dev/rbd{Path.GetFileName(mapping)}";
    }

    /// <summary>The path of the read-only loop device on top of a raw device, if a pod has needed one.</summary>
    public string? FindReadOnlyDevice() =>
        IsRawBlock && FindDevice() is { } device
            ? LoopDevice.BackedBy(device).FirstOrDefault(LoopDevice.IsMarked)
            : null;

    /// <summary>The IDs of the client's userspace processes.</summary>
    public List<int> FindProcesses() =>
        [
            .. Subdirectories("/proc", "*")
                .Where(process => Path.GetFileName(process).All(char.IsAsciiDigit) && IsOwnProcess(process))
                .Select(process => int.Parse(Path.GetFileName(process), CultureInfo.InvariantCulture)),
        ];

    /// <summary>A value that changes whenever the userspace client runs; null if it is runnable or absent.</summary>
    public string? ReadActivity()
    {
        var lines = FindProcesses()
            .SelectMany(pid => Subdirectories($"/proc/{pid}/task", "*"))
            .SelectMany(thread => Read($"{thread}/status").Split('\n'))
            .ToList();
        return lines.Count == 0 || lines.Contains("State:\tR (running)")
            ? null
            : string.Concat(lines.Where(line => line.Contains("ctxt_switches", StringComparison.Ordinal)));
    }

    /// <summary>Removes the directory of a closed client. It never descends into the volume.</summary>
    public void Delete()
    {
        if (Directory.Exists(Mount))
        {
            Directory.Delete(Mount);
        }

        Array.ForEach(Directory.GetFiles(Root), File.Delete);
        Directory.Delete(Root);
    }

    private static string ParentOf(string kubeletRoot) =>
        Path.Combine(kubeletRoot, "plugins/kubernetes.io/csi/trireme_clients");

    private static IEnumerable<ClientDirectory> ListIn(string parent)
    {
        foreach (var path in Subdirectories(parent, "*"))
        {
            if (
                Path.GetFileName(path).Split('+') is [var kind, var name, { Length: 32 }]
                && VolumeHandle.Parse($"{kind}/{name}") is { } volume
            )
            {
                yield return new ClientDirectory(path, volume);
            }
        }
    }

    private static string[] Subdirectories(string path, string pattern) =>
        Directory.Exists(path) ? Directory.GetDirectories(path, pattern) : [];

    internal static string Read(string path)
    {
        try
        {
            return File.Exists(path) ? File.ReadAllText(path).TrimEnd('\n') : "";
        }
        catch (IOException e)
            when (e is FileNotFoundException or DirectoryNotFoundException or { HResult: NoSuchProcess or NoSuchDevice }
            )
        {
            // The process or device has just gone.
            return "";
        }
    }

    [GeneratedRegex(@"([0-9]{1,3}(\.[0-9]{1,3}){3}|\[[0-9a-f:.]{2,45}\]):0/[1-9][0-9]*")]
    private static partial Regex AddressPattern();

    // The kernel keeps 15 characters of a name. The command line of an unrelated process could block the reader.
    private bool IsOwnProcess(string process) =>
        Read($"{process}/comm") == (Volume.Kind == VolumeKind.Rbd ? RbdDaemon[..15] : CephFsDaemon)
        && Read($"{process}/cmdline").Contains(Root[^32..], StringComparison.Ordinal);

    private bool IsOwnMapping(string device)
    {
        if (Read($"{device}/pool") != CephNames.VolumePool || Read($"{device}/name") != Volume.Name)
        {
            return false;
        }

        // Until its address is saved, a client owns the mapping that no other client claims.
        var mapped = FindAddress(Read($"{device}/client_addr"));
        return Address is { } address
            ? address == mapped
            : ListIn(Path.GetDirectoryName(Root)!).All(other => other.Address != mapped);
    }

    private bool Has(string marker) => File.Exists(Path.Combine(Root, marker));

    private void Mark(string marker, bool isSet)
    {
        if (isSet)
        {
            File.WriteAllText(Path.Combine(Root, marker), "");
        }
        else
        {
            File.Delete(Path.Combine(Root, marker));
        }
    }
}
