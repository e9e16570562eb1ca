using Microsoft.Extensions.Logging;
using Trireme.Primitives;

namespace Trireme.Proxy.PodNetwork;

/// <summary>Keeps the conntrack table large enough: when it is full, etcd's new connections are dropped too.</summary>
/// <param name="configured">The minimum size; null for kube-proxy's default, 0 to leave the table alone.</param>
/// <param name="cpus">The number of CPUs.</param>
/// <param name="root">Where the network sysctls are.</param>
internal sealed class ConntrackSize(int? configured, int cpus, string root = "/proc/sys/net")
{
    private const int EntriesPerCpu = 32768;
    private const int MinEntries = 131072;
    private const int EntriesPerBucket = 4;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(5);

    private string MaxPath => Path.Combine(root, "netfilter/nf_conntrack_max");

    // All network namespaces share the size, and older kernels let any of them change it. Only the initial one has
    // this setting, so a lab machine or a container never changes its host.
    internal bool OwnsKernel => File.Exists(Path.Combine(root, "core/netdev_max_backlog"));

    /// <summary>Sets the size once the conntrack module is loaded, and keeps it if <paramref name="reconcile"/>.</summary>
    public async Task RunAsync(bool reconcile, TimeProvider time, ILogger logger, CancellationToken cancellationToken)
    {
        string? lastError = null;
        for (var isSet = false; reconcile || !isSet; )
        {
            isSet = File.Exists(MaxPath);
            var error = Apply();
            if (error is not null && error != lastError)
            {
                logger.LogWarning("Failed to enlarge the conntrack table: {Reason}", error);
            }

            lastError = error;
            await Polling.NextAsync(s_interval, time, cancellationToken);
        }
    }

    /// <summary>Never shrinks the table. Returns null on success, else the error.</summary>
    public string? Apply()
    {
        var isUnlimited = Sysctl.Read(MaxPath) == "0";
        if (!OwnsKernel || isUnlimited)
        {
            return null;
        }

        var entries = configured ?? Math.Max(MinEntries, EntriesPerCpu * cpus);
        return Sysctl.Raise(MaxPath, entries)
            ?? Sysctl.Raise(Path.Combine(root, "netfilter/nf_conntrack_buckets"), entries / EntriesPerBucket);
    }
}
