using Trireme.Audit.Machines;
using Trireme.Audit.Model;

namespace Trireme.Audit.Checking;

/// <summary>The advisories that apply to the versions that a cluster reports.</summary>
internal static class ClusterAdvisories
{
    /// <summary>A line for each advisory and version.</summary>
    public static IEnumerable<string> Of(ClusterModel cluster)
    {
        var members = cluster.ControlPlane.Members.Select(member => member.Version);
        var runtimes = cluster.Nodes.Select(node => node.Status?.NodeInfo?.ContainerRuntimeVersion);
        return
        [
            .. Describe(
                KnownDefects.RuntimeName,
                KnownDefects.RuntimeAdvisories,
                Named(KnownDefects.RuntimeName, [cluster.Inventory.Runtime])
            ),
            .. Describe("etcd", KnownDefects.EtcdAdvisories, members),
            .. Describe("containerd", KnownDefects.ContainerdAdvisories, Named("containerd://", runtimes)),
        ];
    }

    private static IEnumerable<string?> Named(string prefix, IEnumerable<string?> versions) =>
        versions.Where(text => text?.StartsWith(prefix, StringComparison.Ordinal) == true);

    private static IEnumerable<string> Describe(
        string program,
        IReadOnlyList<EngineDefect> advisories,
        IEnumerable<string?> versions
    ) =>
        from version in versions.Select(ObjectTraits.VersionIn).OfType<Version>().Distinct().Order()
        from advisory in advisories
        where advisory.Affects(version)
        select advisory.Describe(program, version);
}
