using Trireme.Cluster.Daemons;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Health;

/// <summary>Keeps a storage node off binaries that would neither run Ceph nor mount volumes.</summary>
public static class StorageDowngrade
{
    /// <summary>Why the machine must not switch to a binary, or null if it may.</summary>
    public static async Task<string?> WhyNotAsync(
        MachineDirectory directory,
        string binary,
        CancellationToken cancellationToken
    )
    {
        if (!File.Exists(new CephDirectory(directory).Cluster))
        {
            return null;
        }

        // Builds with and without storage can have the same version number.
        var help = await new ChildProcess(binary, ["--help"], TimeSpan.FromSeconds(30)).RunAsync(cancellationToken);
        if (!help.Succeeded)
        {
            return $"the binary failed to run: {help.LastErrorLine}";
        }

        if (!help.Output.Contains("storage-agent", StringComparison.Ordinal))
        {
            return "this cluster uses replicated storage, which that version lacks; its volumes would stop working";
        }

        if (!File.Exists(new CephDirectory(directory).Sides))
        {
            return null;
        }

        var enable = new ChildProcess(binary, ["storage", "enable", "--help"], TimeSpan.FromSeconds(30));
        return (await enable.RunAsync(cancellationToken)).Output.Contains("--copies", StringComparison.Ordinal)
            ? null
            : "this cluster keeps its data on two sides, which that version cannot do; see 'trireme storage enable --copies 3'";
    }
}
