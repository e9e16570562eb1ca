using System.Globalization;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Resources;

namespace Trireme.Kubelet.Cgroups;

/// <summary>The machine's huge page pools as they were at startup, and each pod's limits on them.</summary>
internal sealed class HugePages(string pools = "/sys/kernel/mm/hugepages", string cgroups = "/sys/fs/cgroup")
{
    private readonly Dictionary<HugePageSize, long> _pages = ReadPools(pools);
    private readonly bool _isUnified = File.Exists(Path.Combine(cgroups, "cgroup.controllers"));
    private readonly bool _canLimit =
        CgroupManager.IsMounted(cgroups, "hugetlb")
        || KernelFile.Text(Path.Combine(cgroups, "cgroup.controllers")).Split().Contains("hugetlb");

    public Dictionary<string, Quantity> Capacity =>
        _pages.ToDictionary(pool => pool.Key.Resource, pool => pool.Key.Times(pool.Value));

    /// <summary>Zero without the hugetlb controller, because one pod could then take the pages of all others.</summary>
    public Dictionary<string, Quantity> Allocatable =>
        _pages.ToDictionary(pool => pool.Key.Resource, pool => pool.Key.Times(_canLimit ? pool.Value : 0));

    /// <summary>A container's limits. Its pod's cgroup forbids the sizes that the pod does not request.</summary>
    public static IEnumerable<Cri.V1.HugepageLimit> LimitsOf(Pod pod, Container container) =>
        HugePageSize
            .Of(pod)
            .Select(size => new Cri.V1.HugepageLimit
            {
                PageSize = size.KernelName,
                Limit = (ulong)(
                    PodResources.Amount(container.Resources?.Limits, size.Resource)
                    ?? PodResources.Amount(pod.Spec?.Resources?.Limits, size.Resource)
                    ?? 0
                ),
            });

    /// <summary>Takes the pools out of the machine's memory.</summary>
    public MachineResources SubtractFrom(MachineResources capacity, string meminfo = "/proc/meminfo")
    {
        // The capacity of a lab machine is a cgroup limit, which the pools do not count against.
        var physical = KernelFile.Field(KernelFile.Text(meminfo), "MemTotal:") * 1024 ?? capacity.MemoryBytes;
        var ordinary = physical - _pages.Sum(pool => pool.Key.Bytes * pool.Value);
        return capacity with { MemoryBytes = Math.Clamp(ordinary, 0, capacity.MemoryBytes) };
    }

    /// <summary>Limits a pod's cgroup to the pages that the pod requests.</summary>
    /// <exception cref="IOException">A limit that the pod requests cannot be enforced.</exception>
    public void Limit(Pod pod, string cgroup)
    {
        var requested = HugePageSize.Of(pod);
        foreach (var size in _pages.Keys.Union(requested))
        {
            var isLimited = _canLimit && TryLimit(cgroup, size, PodResources.Limits(pod.Spec, size.Resource));
            if (!isLimited && requested.Contains(size))
            {
                throw new IOException($"cannot limit {size.Resource}: the node needs the hugetlb cgroup controller");
            }
        }
    }

    private static Dictionary<HugePageSize, long> ReadPools(string directory)
    {
        Dictionary<HugePageSize, long> pages = [];
        foreach (var pool in Directory.Exists(directory) ? Directory.GetDirectories(directory, "hugepages-*kB") : [])
        {
            if (
                long.TryParse(
                    Path.GetFileName(pool)["hugepages-".Length..^"kB".Length],
                    CultureInfo.InvariantCulture,
                    out var kibibytes
                )
            )
            {
                pages[new(kibibytes * 1024)] = KernelFile.Number(Path.Combine(pool, "nr_hugepages")) ?? 0;
            }
        }

        return pages;
    }

    private bool TryLimit(string cgroup, HugePageSize size, decimal bytes)
    {
        var prefix = Path.Join(cgroups, _isUnified ? "" : "hugetlb", cgroup, $"hugetlb.{size.KernelName}");
        var setting = _isUnified ? "max" : "limit_in_bytes";
        var value = bytes.ToString("0", CultureInfo.InvariantCulture);
        try
        {
            File.WriteAllText($"{prefix}.{setting}", value);

            // Since Linux 5.7 this makes mmap fail, so that programs such as PostgreSQL fall back and avoid SIGBUS.
            if (File.Exists($"{prefix}.rsvd.{setting}"))
            {
                File.WriteAllText($"{prefix}.rsvd.{setting}", value);
            }

            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
