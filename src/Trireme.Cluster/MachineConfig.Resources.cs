using System.Globalization;
using Trireme.Api;
using Trireme.Component.Resources;

namespace Trireme.Cluster;

/// <content>What pods may take of the machine. A null setting stands for the default.</content>
public sealed partial record MachineConfig
{
    internal const string DefaultEvictionDisk = "10%";

    private const int MaxPids = 1 << 22;

    /// <summary>Memory that pods cannot use, as a quantity.</summary>
    public string? ReservedMemory { get; init; }

    /// <summary>CPU that pods cannot request, as a quantity.</summary>
    public string? ReservedCpu { get; init; }

    /// <summary>Processes and threads that pods cannot use.</summary>
    public string? ReservedPids { get; init; }

    /// <summary>Processes and threads of one pod.</summary>
    public string? PodMaxPids { get; init; }

    /// <summary>Number of pods that the node accepts.</summary>
    public string? MaxPods { get; init; }

    /// <summary>Hard eviction threshold for memory, as a quantity or a percentage.</summary>
    public string? EvictionMemory { get; init; }

    /// <summary>Hard eviction threshold for disk space, as a quantity or a percentage.</summary>
    public string? EvictionDisk { get; init; }

    /// <summary>Whether the supervisor sets the kernel's panic and overcommit behaviour, and its inotify limits.</summary>
    public bool SetsKernelTunables { get; init; } = true;

    /// <summary>What is kept from pods, for Trireme and the operating system, on a machine of this capacity.</summary>
    public MachineResources Reserved(MachineResources capacity)
    {
        // An idle server uses about 540 MiB with its operating system. Larger machines run more pods, each with a shim.
        var usual = IsServer
            ? new MachineResources(200 + (capacity.MilliCpu / 40), (640L << 20) + (capacity.MemoryBytes / 20), 4096)
            : new MachineResources(80 + (capacity.MilliCpu / 100), (256L << 20) + (capacity.MemoryBytes / 40), 3072);
        return new MachineResources(
            ReservedCpu is null ? usual.MilliCpu : (long)Math.Ceiling(new Quantity(ReservedCpu).Value * 1000),
            AmountOf(ReservedMemory) ?? (Math.Min(usual.MemoryBytes, capacity.MemoryBytes / 2) >> 20 << 20),
            AmountOf(ReservedPids) ?? Math.Min(usual.Pids, capacity.Pids * 3 / 8)
        );
    }

    /// <summary>The PID limit of one pod. By default it leaves at least half to the other pods.</summary>
    public long PodPidLimit(MachineResources capacity) =>
        AmountOf(PodMaxPids) ?? Math.Clamp((capacity.Pids - Reserved(capacity).Pids) / 2, 256, 16384);

    /// <summary>An eviction threshold, given as a quantity or as a percentage of a total.</summary>
    internal static long ThresholdBytes(string threshold, long total) =>
        PercentOf(threshold) is { } percent ? (long)(percent * total / 100) : new Quantity(threshold).LongValue;

    private static Setting[] ResourceSettings() =>
        [
            new(
                "reservedMemory",
                Scope.Machine,
                "Memory reserved for the system; by default 640Mi + 5% on a server, 256Mi + 2.5% on a worker",
                c => c.ReservedMemory,
                (c, v) => c with { ReservedMemory = v }
            )
            {
                Syntax = SettingSyntax.Amount("a size such as 1Gi", IsSize),
                IsShared = true,
                Restarts = ["kubelet"],
            },
            new(
                "reservedCPU",
                Scope.Machine,
                "CPU reserved for the system; by default 200m + 2.5% on a server, 80m + 1% on a worker",
                c => c.ReservedCpu,
                (c, v) => c with { ReservedCpu = v }
            )
            {
                Syntax = SettingSyntax.Amount("an amount of CPU such as 500m", IsCpu),
                IsShared = true,
                Restarts = ["kubelet"],
            },
            new(
                "reservedPIDs",
                Scope.Machine,
                "Processes and threads reserved for the system; by default 4096 on a server, 3072 on a worker",
                c => c.ReservedPids,
                (c, v) => c with { ReservedPids = v }
            )
            {
                Syntax = SettingSyntax.Number(0, MaxPids),
                IsShared = true,
                Restarts = ["kubelet"],
            },
            new(
                "podMaxPIDs",
                Scope.Machine,
                "Processes and threads of one pod, 0 for no limit; by default half of all pods', at most 16384",
                c => c.PodMaxPids,
                (c, v) => c with { PodMaxPids = v }
            )
            {
                Syntax = SettingSyntax.Number(0, MaxPids),
                IsShared = true,
                Restarts = ["kubelet"],
            },
            new(
                "maxPods",
                Scope.Machine,
                "Number of pods that this node accepts; 110 by default",
                c => c.MaxPods,
                (c, v) => c with { MaxPods = v }
            )
            {
                Syntax = SettingSyntax.Number(1, 250),
                IsShared = true,
                Restarts = ["kubelet"],
            },
            new(
                "evictionMemory",
                Scope.Machine,
                "Pods are evicted when less memory than this is available; 100Mi by default",
                c => c.EvictionMemory,
                (c, v) => c with { EvictionMemory = v }
            )
            {
                Syntax = Threshold(),
                IsShared = true,
                Restarts = ["kubelet"],
            },
            new(
                "evictionDisk",
                Scope.Machine,
                "Pods are evicted when less disk space than this is available; 10% by default",
                c => c.EvictionDisk,
                (c, v) => c with { EvictionDisk = v }
            )
            {
                Syntax = Threshold(),
                IsShared = true,
                Restarts = ["kubelet"],
            },
            new(
                "kernelTunables",
                Scope.Machine,
                "Whether to set the kernel's panic, overcommit, inotify and neighbour sysctls; true by default",
                c => c.SetsKernelTunables ? null : "false",
                (c, v) => c with { SetsKernelTunables = IsTrue(v) }
            )
            {
                Syntax = SettingSyntax.Boolean,
                IsShared = true,
            },
        ];

    private static long? AmountOf(string? text) => text is null ? null : new Quantity(text).LongValue;

    // "512" and "512m" are valid quantities, and never what was meant.
    private static bool IsSize(string text) =>
        Quantity.TryParse(text, out var bytes) && bytes is 0 or (>= 1_000_000 and <= 1L << 48);

    private static bool IsCpu(string text) => Quantity.TryParse(text, out var cpus) && cpus is >= 0 and <= 4096;

    // 90% would be a mistake for 10%, and evict every pod.
    private static SettingSyntax Threshold()
    {
        var size = SettingSyntax.Amount("a size such as 500Mi, or percentage up to 50%", t =>
            IsSize(t) || PercentOf(t) <= 50
        );
        return size with { Pattern = $"{size.Pattern}|[0-9.]+%" };
    }

    private static decimal? PercentOf(string text) =>
        text is [.. var number, '%']
        && decimal.TryParse(number, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var percent)
            ? percent
            : null;
}
