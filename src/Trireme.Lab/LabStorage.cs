using Trireme.Client;
using Trireme.Cluster.StorageSetup;

namespace Trireme.Lab;

/// <summary>Replicated storage in a lab, on one sparse file for each node.</summary>
public sealed class LabStorage(LabHost lab, TimeProvider time)
{
    private const int MinimumNodes = 3;
    private const long DefaultFileBytes = 8L << 30;
    private const long MinimumDiskBytes = 8L << 30;

    /// <summary>Whether <c>up --storage</c> has run in this lab.</summary>
    internal bool WasRequested => File.Exists(Marker);

    private string Marker => Path.Combine(lab.Store.FolderOf(lab.Spec.Name), "storage");

    /// <summary>Why a lab cannot have replicated storage; null if it can.</summary>
    public static string? ProblemOf(LabSpec spec) =>
        spec switch
        {
            { Simulated: true } => "--storage cannot be used with --simulate-nodes: simulated nodes have no disks",
            { Size.DiskBytes: < MinimumDiskBytes } => "--storage needs a --disk of at least 8Gi",
            _ when spec.Machines.Count < MinimumNodes =>
                $"--storage needs {MinimumNodes} nodes, or two servers and a witness: raise --servers or --workers",
            _ => null,
        };

    internal static long FileBytesOf(LabSpec spec) => spec.Size?.DiskBytes / 2 ?? DefaultFileBytes;

    /// <summary>Does what <c>trireme storage enable --size SIZE --force</c> does.</summary>
    internal async Task EnableAsync(IApiClient client, Action<string> report, CancellationToken cancellationToken)
    {
        await File.WriteAllTextAsync(Marker, "", cancellationToken);

        // Lab machines may have less memory than preflight demands of real ones.
        var admin = new StorageAdmin(client, time, report) { Sparse = true };
        await admin.EnableAsync(FileBytesOf(lab.Spec), force: true, cancellationToken);
    }
}
