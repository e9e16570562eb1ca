using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Os;
using Trireme.Primitives;
using static Trireme.Component.Resources.KernelFile;

namespace Trireme.Kubelet.NodeStatus;

/// <summary>What this machine has, from the kernel. A machine that is a cgroup (a lab's) has no more memory than its limit.</summary>
internal sealed class Machine(string rootDirectory)
{
    private static readonly MachineResources s_capacity = MachineResources.Capacity();

    public MachineResources Capacity { get; } = s_capacity;

    public long MilliCpu => Capacity.MilliCpu;

    public long MemoryBytes => Capacity.MemoryBytes;

    public string Architecture { get; } = RuntimeInformation.ProcessArchitecture switch
    {
        System.Runtime.InteropServices.Architecture.Arm64 => "arm64",
        System.Runtime.InteropServices.Architecture.X64 => "amd64",
        var other => other.ToString(),
    };

    public string KernelVersion { get; } = Text("/proc/sys/kernel/osrelease");

    public string BootId { get; } = Text("/proc/sys/kernel/random/boot_id");

    public string MachineId { get; } = Text("/etc/machine-id");

    public string SystemUuid { get; } = Text("/sys/class/dmi/id/product_uuid") is { Length: > 0 } uuid ? uuid : Text("/etc/machine-id");

    public string OsImage { get; } = (File.Exists("/etc/os-release") ? File.ReadLines("/etc/os-release") : [])
        .FirstOrDefault(l => l.StartsWith("PRETTY_NAME=", StringComparison.Ordinal))?["PRETTY_NAME=".Length..].Trim('"') ?? "Linux";

    /// <summary>Memory that processes could still get without swapping.</summary>
    public long AvailableMemoryBytes
    {
        get
        {
            var available = Field(Text("/proc/meminfo"), "MemAvailable:") * 1024 ?? MemoryBytes;
            return Cgroup.Root is { MemoryLimit: { } limit, UnreclaimableMemory: { } used } ? Math.Min(available, limit - used) : available;
        }
    }

    public static long SwapBytes => Field(Text("/proc/meminfo"), "SwapTotal:") * 1024 ?? 0;

    /// <summary>Processor time that everything on this machine has used since it began; null when the kernel does not say.</summary>
    public static TimeSpan? CpuTime => CgroupManager.CpuTimeOf("/sys/fs/cgroup", "");

    /// <summary>Size and free space where the kubelet keeps its files.</summary>
    public (long TotalBytes, long AvailableBytes) Disk => Linux.DiskSpace(rootDirectory);

    public string RootDirectory => rootDirectory;

    /// <summary>Free space where the kubelet keeps its files, including what only root can use.</summary>
    public long FreeDiskBytes => new DriveInfo(rootDirectory).TotalFreeSpace;

    /// <summary>Files that fit where the kubelet keeps its own, and those that can still be made; 0 where any number fits.</summary>
    public (long Total, long Free) Inodes => Linux.Inodes(rootDirectory);

    /// <summary>Whether a path lies on another disk than the kubelet's files.</summary>
    public bool IsApart(string path) => Linux.DeviceOf(path) is { } device && device != Linux.DeviceOf(rootDirectory);

    /// <summary>Processes and threads that can be at a time.</summary>
    public static long MaxPids => s_capacity.Pids;

    /// <summary>Processes that may still be started.</summary>
    public long AvailablePids
    {
        get
        {
            if (Cgroup.Root is { PidLimit: not null, Pids: { } own })
            {
                return MaxPids - own;
            }

            var load = Text("/proc/loadavg").Split(' ');
            var running = load.Length > 3 && long.TryParse(load[3].Split('/')[^1], CultureInfo.InvariantCulture, out var r) ? r : 0;
            return MaxPids - running;
        }
    }

    /// <summary>Address of the interface that has the default route, else the first that is no loopback.</summary>
    public static string DefaultIP()
    {
        static IEnumerable<string[]> Routes(string table) =>
            KernelFile.Text($"/proc/thread-self/net/{table}").Split('\n').Select(line => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries));
        var routed = Routes("route").Where(route => route is [_, "00000000", ..]).Select(route => route[0])
            .Concat(Routes("ipv6_route").Where(route => route is [_, "00", ..]).Select(route => route[^1])).ToHashSet();
        var candidates = NetworkDevice.All()
            .Where(i => i.IsUp && !i.IsLoopback)
            .OrderByDescending(i => routed.Contains(i.Name))
            .SelectMany(i => i.Addresses)
            .Select(a => a.Address)
            .Where(a => a.AddressFamily == AddressFamily.InterNetwork || (a.AddressFamily == AddressFamily.InterNetworkV6 && !a.IsIPv6LinkLocal));
        return (candidates.FirstOrDefault() ?? IPAddress.Loopback).ToString();
    }
}
