using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.NodeStatus;

namespace Trireme.Kubelet.Server;

/// <summary>Processor time since the beginning, and memory that cannot be given back easily.</summary>
/// <param name="Time">When both were read.</param>
/// <param name="Cpu">Null when it is not known.</param>
/// <param name="MemoryBytes">Working set; null when it is not known.</param>
internal readonly record struct Usage(DateTimeOffset Time, TimeSpan? Cpu, long? MemoryBytes);

/// <param name="Name">Name within the pod.</param>
/// <param name="StartedAt">When it was made; null when the runtime does not say.</param>
/// <param name="Usage">What it has used since.</param>
/// <param name="NanoCores">Its use at the moment, where the runtime works it out.</param>
internal sealed record ContainerUsage(string Name, DateTimeOffset? StartedAt, Usage Usage, ulong? NanoCores)
{
    /// <summary>All that the runtime reported.</summary>
    public ContainerStats? Stats { get; init; }
}

/// <param name="Namespace">Namespace.</param>
/// <param name="Name">Name.</param>
/// <param name="Uid">Uid.</param>
/// <param name="Usage">Of the pod as a whole: its containers and what holds them together.</param>
/// <param name="Containers">Those that run.</param>
internal sealed record PodUsage(string Namespace, string Name, string Uid, Usage Usage, IReadOnlyList<ContainerUsage> Containers);

/// <param name="Node">Of the whole machine.</param>
/// <param name="Pods">By namespace and name.</param>
/// <param name="Failure">Why there is nothing of the pods; null when there is.</param>
internal sealed record UsageReport(Usage Node, IReadOnlyList<PodUsage> Pods, string? Failure);

/// <summary>Reads what the machine, its pods and their containers use, at the moment in which somebody asks.</summary>
internal sealed class UsageReader(string nodeName, ICri cri, ICgroupManager cgroups, Machine machine, TimeProvider time)
{
    internal string NodeName => nodeName;

    internal IReadOnlyDictionary<string, long> CountsOf(ContainerStats container) => cgroups.ContainerCounts(Label(container, RuntimeLabels.PodUid), container.Attributes.Id);

    internal IEnumerable<KernelCounter> DiskCountsOf(ContainerStats container) =>
        cgroups.DirectoryOf(Label(container, RuntimeLabels.PodUid), container.Attributes.Id, "blkio") is { } cgroup ? KernelCounters.OfDisks(cgroup) : [];

    internal IEnumerable<KernelCounter> PacketCountsOf(PodSandboxStats sandbox) =>
        cgroups.DirectoryOf(sandbox.Attributes.Metadata?.Uid ?? "", sandbox.Attributes.Id, "memory") is { } cgroup ? KernelCounters.OfInterfaces(cgroup) : [];

    /// <summary>Reads everything once. A runtime that does not answer leaves what is known of the machine.</summary>
    internal async Task<UsageReport> ReadAsync(CancellationToken cancellationToken)
    {
        IReadOnlyList<PodUsage> pods = [];
        string? failure = null;
        try
        {
            pods = await ReadPodsAsync(cancellationToken);
        }
        catch (CriException e)
        {
            failure = e.Message;
        }

        return new UsageReport(new Usage(time.GetUtcNow(), Machine.CpuTime, machine.MemoryBytes - machine.AvailableMemoryBytes), pods, failure);
    }

    private async Task<IReadOnlyList<PodUsage>> ReadPodsAsync(CancellationToken cancellationToken)
    {
        var stats = await cri.ListContainerStatsAsync(cancellationToken);
        var begun = new Dictionary<string, DateTimeOffset>(StringComparer.Ordinal);
        foreach (var container in await cri.ListContainersAsync(null, cancellationToken))
        {
            begun[container.Id] = CriTime.FromNanoseconds(container.CreatedAt);
        }

        return
        [
            .. stats.Where(Runs).GroupBy(s => Label(s, RuntimeLabels.PodUid))
                .Select(pod => new PodUsage(
                    Label(pod.First(), RuntimeLabels.PodNamespace),
                    Label(pod.First(), RuntimeLabels.PodName),
                    pod.Key,
                    new Usage(time.GetUtcNow(), cgroups.CpuTime(pod.Key), cgroups.MemoryWorkingSet(pod.Key)),
                    [.. pod.Select(s => Read(s, begun)).OrderBy(c => c.Name, StringComparer.Ordinal)]))
                .OrderBy(p => p.Namespace, StringComparer.Ordinal)
                .ThenBy(p => p.Name, StringComparer.Ordinal),
        ];
    }

    private ContainerUsage Read(ContainerStats stats, Dictionary<string, DateTimeOffset> begun)
    {
        TimeSpan? cpu = stats.Cpu?.UsageCoreNanoSeconds is { } nanoseconds ? new TimeSpan((long)(nanoseconds.Value / 100)) : null;
        var at = stats.Cpu is { Timestamp: > 0 } dated ? CriTime.FromNanoseconds(dated.Timestamp) : time.GetUtcNow();
        return new ContainerUsage(
            stats.Attributes?.Metadata?.Name ?? "",
            begun.TryGetValue(stats.Attributes?.Id ?? "", out var start) && start > DateTimeOffset.UnixEpoch ? start : null,
            new Usage(at, cpu, (long?)stats.Memory?.WorkingSetBytes?.Value),
            stats.Cpu?.UsageNanoCores?.Value)
        {
            Stats = stats,
        };
    }

    /// <summary>The runtime tells of ended containers too, for their files. One that was restarted would be there twice under one name.</summary>
    internal static bool Runs(ContainerStats stats) => stats.Cpu is not null || stats.Memory is not null;

    private static string Label(ContainerStats stats, string name) =>
        stats.Attributes?.Labels.TryGetValue(name, out var value) == true ? value : "";
}
