using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.NodeStatus;
using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Eviction;

/// <summary>How much of something is left.</summary>
/// <param name="Available">What can still be had.</param>
/// <param name="Capacity">What there is.</param>
internal readonly record struct Observation(long Available, long Capacity);

/// <summary>Reads what is left of all that a node can run short of.</summary>
internal sealed class NodeSignals(Machine machine, ICri cri)
{
    private string? _imagePlace;

    public Func<string, (long Total, long Free)> SpaceOf { get; init; } = Linux.DiskSpace;

    /// <summary>Whether images and what containers write lie on a disk of their own; known after the first reading.</summary>
    public bool ImagesApart { get; private set; }

    /// <summary>The runtime's directory of images, if it is on another disk than the kubelet's.</summary>
    public string? ImageDisk => ImagesApart ? _imagePlace : null;

    /// <inheritdoc cref="Machine.FreeDiskBytes"/>
    public long FreeDiskBytes => machine.FreeDiskBytes;

    /// <summary>What is left. A signal that does not exist here (a disk without a bound of files, no disk for images alone) is missing.</summary>
    public async Task<IReadOnlyDictionary<EvictionSignal, Observation>> ReadAsync(CancellationToken cancellationToken)
    {
        var observed = new Dictionary<EvictionSignal, Observation>
        {
            [EvictionSignal.MemoryAvailable] = new(machine.AvailableMemoryBytes, machine.MemoryBytes),
            [EvictionSignal.PidAvailable] = new(machine.AvailablePids, Machine.MaxPids),
        };
        Add(observed, machine, EvictionSignal.NodeFsAvailable, EvictionSignal.NodeFsInodesFree);
        try
        {
            _imagePlace ??= (await cri.ImageFsInfoAsync(cancellationToken)).FirstOrDefault()?.FsId?.Mountpoint;
        }
        catch (CriException)
        {
            // Memory is watched without the runtime too. The place is asked for again.
        }

        // On one disk the thresholds of the node's files decide: an image can be pulled again, so its own come earlier.
        ImagesApart = _imagePlace is { } place && machine.IsApart(place);
        if (ImagesApart)
        {
            Add(observed, new Machine(_imagePlace!), EvictionSignal.ImageFsAvailable, EvictionSignal.ImageFsInodesFree);
        }

        return observed;
    }

    /// <summary>How much memory the containers of a pod use; none when the runtime does not tell.</summary>
    public async Task<Func<Pod, IEnumerable<(string Name, long Bytes)>>> MemoryOfContainersAsync(CancellationToken cancellationToken)
    {
        try
        {
            var used = (await cri.ListContainerStatsAsync(cancellationToken)).Where(c => c.Attributes?.Labels.ContainsKey(RuntimeLabels.PodUid) == true)
                .ToLookup(c => c.Attributes.Labels[RuntimeLabels.PodUid], c => (c.Attributes.Metadata?.Name ?? "", (long)(c.Memory?.WorkingSetBytes?.Value ?? 0)));
            return pod => used[pod.Uid()];
        }
        catch (CriException)
        {
            return _ => [];
        }
    }

    private void Add(Dictionary<EvictionSignal, Observation> observed, Machine machine, EvictionSignal bytes, EvictionSignal files)
    {
        var disk = SpaceOf(machine.RootDirectory);
        if (disk.Total > 0)
        {
            observed[bytes] = new(disk.Free, disk.Total);
        }

        var inodes = machine.Inodes;
        if (inodes.Total > 0)
        {
            observed[files] = new(inodes.Free, inodes.Total);
        }
    }
}
