using System.Text.Json.Serialization;

namespace Trireme.Kubelet.Server;

/// <summary>The kubelet's Summary API, <c>stats/v1alpha1</c>. A figure that is not known is left out.</summary>
internal sealed record SummaryDocument(NodeSummary Node, IReadOnlyList<PodSummary> Pods);

internal sealed record NodeSummary(
    string NodeName,
    string? StartTime,
    CpuSummary? Cpu,
    MemorySummary? Memory,
    NetworkSummary? Network,
    DiskSummary Fs
);

internal sealed record PodSummary(
    SummaryReference PodRef,
    string? StartTime,
    IReadOnlyList<ContainerSummary> Containers,
    CpuSummary? Cpu,
    MemorySummary? Memory,
    NetworkSummary? Network,
    IReadOnlyList<DiskSummary>? Volume
);

internal sealed record ContainerSummary(
    string Name,
    string? StartTime,
    CpuSummary? Cpu,
    MemorySummary? Memory,
    DiskSummary? Rootfs
);

internal sealed record SummaryReference(string Name, string Namespace, string? Uid = null);

internal sealed record CpuSummary(string Time, long? UsageNanoCores, long UsageCoreNanoSeconds);

internal sealed record MemorySummary(
    string Time,
    long WorkingSetBytes,
    long? AvailableBytes,
    long? UsageBytes,
    long? RssBytes,
    long? PageFaults,
    long? MajorPageFaults
);

/// <summary>The default interface, followed by all of them.</summary>
internal sealed record NetworkSummary(
    string Time,
    string Name,
    long RxBytes,
    long RxErrors,
    long TxBytes,
    long TxErrors,
    IReadOnlyList<InterfaceTraffic> Interfaces
);

/// <summary>A file system. That of a volume also has its name and its claim.</summary>
internal sealed record DiskSummary(string Time)
{
    public string? Name { get; init; }

    public SummaryReference? PvcRef { get; init; }

    public long? CapacityBytes { get; init; }

    public long? UsedBytes { get; init; }

    public long? AvailableBytes { get; init; }

    public long? Inodes { get; init; }

    public long? InodesUsed { get; init; }

    public long? InodesFree { get; init; }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(SummaryDocument))]
internal sealed partial class SummaryJson : JsonSerializerContext;
