using Trireme.Component.Resources;

namespace Trireme.Kubelet.Cgroups;

/// <summary>The memory of a cgroup and of those below it. A value is null when the kernel has none.</summary>
internal sealed record CgroupMemory(long? Limit, long? Usage, long? Rss, long? PageFaults, long? MajorPageFaults)
{
    // v1 shows "no limit" as the largest multiple of the page size.
    private const long Unlimited = 1L << 62;

    /// <param name="directory">A cgroup of v2, or of v1's <c>memory</c> controller.</param>
    public static CgroupMemory Read(string directory)
    {
        var stat = KernelFile.Text($"{directory}/memory.stat");
        var limit = Number("max") ?? Number("limit_in_bytes");

        // The root of v2 has no total.
        var usage = Number("current") ?? Number("usage_in_bytes") ?? (Field("anon") + Field("file"));
        return new(
            limit < Unlimited ? limit : null,
            usage,
            Field("anon") ?? Field("total_rss"),
            Field("total_pgfault") ?? Field("pgfault"),
            Field("total_pgmajfault") ?? Field("pgmajfault")
        );

        long? Number(string name) => KernelFile.Number($"{directory}/memory.{name}");

        long? Field(string name) => KernelFile.Field(stat, name);
    }
}
