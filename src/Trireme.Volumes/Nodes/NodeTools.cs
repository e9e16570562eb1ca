using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;

namespace Trireme.Volumes.Nodes;

/// <summary>The programs that a node needs. Without them the plugin does not register, so it gets no pods.</summary>
internal static class NodeTools
{
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(30);

    public static bool HasUserspaceClient(VolumeKind kind) =>
        IsInstalled(kind == VolumeKind.Rbd ? ClientDirectory.RbdDaemon : ClientDirectory.CephFsDaemon);

    /// <summary>Returns when the node can mount RBD volumes, or has volumes to look after.</summary>
    public static async Task WaitAsync(
        NodePluginOptions options,
        TimeProvider time,
        ILogger logger,
        CancellationToken cancellationToken
    )
    {
        while (
            ClientDirectory.List(options.KubeletRoot).Count == 0
            && await FindMissingAsync(cancellationToken) is [_, ..] missing
        )
        {
            logger.LogWarning(
                "This node cannot mount replicated volumes without {Programs}: see 'trireme storage status'",
                string.Join(", ", missing)
            );
            await Task.Delay(s_period, time, cancellationToken);
        }
    }

    private static async Task<List<string>> FindMissingAsync(CancellationToken cancellationToken)
    {
        List<string> missing = ["rbd", "mkfs.xfs", "mkfs.ext4"];
        missing.RemoveAll(IsInstalled);
        if (
            !HasUserspaceClient(VolumeKind.Rbd)
            && !await KernelClients.IsAvailableAsync(VolumeKind.Rbd, cancellationToken)
        )
        {
            missing.Add(ClientDirectory.RbdDaemon);
        }

        return missing;
    }

    private static bool IsInstalled(string program) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(':')
            .Any(directory => File.Exists(Path.Combine(directory, program)));
}
