using Microsoft.AspNetCore.Http;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.NodeStatus;

namespace Trireme.Kubelet.Server;

/// <summary><c>/stats/summary</c>: what the node, its pods and their containers use. It is read on request.</summary>
internal sealed class StatsSummary(
    UsageReader reader,
    ICri cri,
    ICgroupManager cgroups,
    Machine machine,
    VolumeMetrics volumes,
    Func<string, Pod?> findPod,
    TimeProvider time
)
{
    // No pod has this UID.
    private const string NodeKey = "/";

    private readonly CpuRates _rates = new(time);

    public async Task WriteAsync(HttpResponse response, CancellationToken cancellationToken) =>
        await response.WriteAsJsonAsync(
            await ReadAsync(cancellationToken),
            SummaryJson.Default.SummaryDocument,
            "application/json",
            cancellationToken
        );

    internal async Task<SummaryDocument> ReadAsync(CancellationToken cancellationToken)
    {
        var report = await reader.ReadAsync(cancellationToken);
        var rates = _rates.Update(
            report
                .Pods.Select(pod => (Key: pod.Uid, pod.Usage.Cpu))
                .Append((Key: NodeKey, report.Node.Cpu))
                .Where(one => one.Cpu is not null)
                .ToDictionary(one => one.Key, one => one.Cpu.GetValueOrDefault())
        );
        var sandboxes = (report.Pods.Count == 0 ? [] : await ListSandboxesAsync(cancellationToken))
            .Where(sandbox => sandbox.State == PodSandboxState.SandboxReady)
            .ToLookup(sandbox => sandbox.Metadata?.Uid);
        return new(
            OfNode(report.Node, rates.GetValueOrDefault(NodeKey)),
            [
                .. report.Pods.Select(pod =>
                    OfPod(pod, sandboxes[pod.Uid].FirstOrDefault(), rates.GetValueOrDefault(pod.Uid))
                ),
            ]
        );
    }

    private async Task<IReadOnlyList<PodSandbox>> ListSandboxesAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await cri.ListPodSandboxAsync(null, cancellationToken);
        }
        catch (CriException)
        {
            return []; // The other figures are still right.
        }
    }

    private NodeSummary OfNode(Usage usage, long? nanoCores)
    {
        var bootedAt = KernelFile.Field(KernelFile.Text("/proc/stat"), "btime");
        var ((bytes, freeBytes), (files, freeFiles)) = (machine.Disk, machine.Inodes);
        var memory = CgroupMemory.Read(Cgroup.Root.DirectoryOf("memory")) with { Limit = machine.MemoryBytes };
        return new(
            reader.NodeName,
            bootedAt is { } seconds ? KubernetesTime.Format(DateTimeOffset.FromUnixTimeSeconds(seconds)) : null,
            CpuOf(usage, nanoCores),
            MemoryOf(usage, memory),
            NetworkOf("/proc/self", usage),
            new(KubernetesTime.Format(usage.Time))
            {
                CapacityBytes = bytes,
                UsedBytes = bytes - freeBytes,
                AvailableBytes = freeBytes,
                Inodes = files,
                InodesUsed = files - freeFiles,
                InodesFree = freeFiles,
            }
        );
    }

    private PodSummary OfPod(PodUsage usage, PodSandbox? sandbox, long? nanoCores)
    {
        var pod = findPod(usage.Uid);
        var cgroup = cgroups.DirectoryOf(usage.Uid, containerId: "", "memory");

        // The traffic of the host's network belongs to the node.
        var process = sandbox is null || pod?.Spec?.HostNetwork == true ? null : ProcessOf(usage.Uid, sandbox);
        return new(
            new(usage.Name, usage.Namespace, usage.Uid),
            sandbox is null ? null : KubernetesTime.Format(CriTime.FromNanoseconds(sandbox.CreatedAt)),
            [.. usage.Containers.Select(OfContainer)],
            CpuOf(usage.Usage, nanoCores),
            cgroup is null ? null : MemoryOf(usage.Usage, CgroupMemory.Read(cgroup)),
            process is null ? null : NetworkOf(process, usage.Usage),
            pod?.Spec?.Volumes?.Select(volume => OfVolume(pod, volume)).OfType<DiskSummary>().ToList()
        );
    }

    private string? ProcessOf(string podUid, PodSandbox sandbox) =>
        cgroups.DirectoryOf(podUid, sandbox.Id, "memory") is { } cgroup
        && KernelFile.Text($"{cgroup}/cgroup.procs").Split('\n')[0] is { Length: > 0 } id
            ? $"/proc/{id}"
            : null;

    private DiskSummary? OfVolume(Pod pod, Volume volume)
    {
        var claim = new NamespacedName(pod.Metadata.Namespace ?? "", VolumeClaims.NameOf(pod, volume) ?? "");
        if (volumes.LastCount(claim) is not { Figures: [var capacity, var used, var available, .. var files] } count)
        {
            return null;
        }

        var disk = new DiskSummary(KubernetesTime.Format(count.Time))
        {
            Name = volume.Name,
            PvcRef = new(claim.Name, claim.Namespace),
            CapacityBytes = capacity,
            UsedBytes = used,
            AvailableBytes = available,
        };
        return files is [var inodes, var usedInodes, var freeInodes]
            ? disk with
            {
                Inodes = inodes,
                InodesUsed = usedInodes,
                InodesFree = freeInodes,
            }
            : disk;
    }

    private static ContainerSummary OfContainer(ContainerUsage container)
    {
        var (usage, memory) = (container.Usage, container.Stats?.Memory);

        // Without a limit, containerd reports that nothing is available.
        var available = Number(memory?.AvailableBytes);
        var details = new CgroupMemory(
            available > 0 ? available + usage.MemoryBytes : null,
            Number(memory?.UsageBytes),
            Number(memory?.RssBytes),
            Number(memory?.PageFaults),
            Number(memory?.MajorPageFaults)
        );
        return new(
            container.Name,
            container.StartedAt is { } start ? KubernetesTime.Format(start) : null,
            CpuOf(usage, (long?)container.NanoCores),
            MemoryOf(usage, details),
            container.Stats?.WritableLayer is { } layer
                ? new(KubernetesTime.Format(usage.Time))
                {
                    UsedBytes = Number(layer.UsedBytes),
                    InodesUsed = Number(layer.InodesUsed),
                }
                : null
        );
    }

    private static CpuSummary? CpuOf(Usage usage, long? nanoCores) =>
        usage.Cpu is { } used
            ? new(KubernetesTime.Format(usage.Time), nanoCores, used.Ticks * TimeSpan.NanosecondsPerTick)
            : null;

    private static MemorySummary? MemoryOf(Usage usage, CgroupMemory memory)
    {
        if (usage.MemoryBytes is not { } workingSet)
        {
            return null;
        }

        // The node's working set includes the kernel's own memory, which no cgroup counts.
        return new(
            KubernetesTime.Format(usage.Time),
            workingSet,
            memory.Limit is { } limit ? Math.Max(0, limit - workingSet) : null,
            memory.Usage is { } total ? Math.Max(total, workingSet) : null,
            memory.Rss,
            memory.PageFaults,
            memory.MajorPageFaults
        );
    }

    private static NetworkSummary? NetworkOf(string process, Usage usage) =>
        InterfaceTraffic.Of(process) is [var main, ..] all
            ? new(
                KubernetesTime.Format(usage.Time),
                main.Name,
                main.RxBytes,
                main.RxErrors,
                main.TxBytes,
                main.TxErrors,
                all
            )
            : null;

    private static long? Number(UInt64Value? value) => (long?)value?.Value;
}
