using System.Net;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Component.Resolver;
using Trireme.Primitives;

namespace Trireme.Dns;

/// <summary>Follows the machine's name servers, which DHCP may set late or change.</summary>
/// <remarks>
/// A pod's resolv.conf is a copy from its start, and a mounted file does not follow a rename. So each node publishes
/// its servers in a directory that the DNS replicas mount. Files are polled, which also covers links and bind mounts.
/// </remarks>
public static class HostResolver
{
    /// <summary>Where a node publishes its name servers, and where a replica finds them.</summary>
    public const string PublishedPath = "/run/trireme-dns/resolv.conf";

    internal static TimeSpan PollInterval { get; } = TimeSpan.FromSeconds(1);

    /// <summary>Keeps a copy of the machine's name servers up to date until cancelled.</summary>
    /// <param name="source">Returns the path of the file that pods can use.</param>
    /// <param name="target">The path of the copy.</param>
    /// <param name="time">The clock.</param>
    /// <param name="logger">Gets errors.</param>
    /// <param name="cancellationToken">Stops the loop.</param>
    public static async Task PublishAsync(
        Func<string> source,
        string target,
        TimeProvider time,
        ILogger logger,
        CancellationToken cancellationToken
    )
    {
        string? lastError = null;
        while (true)
        {
            try
            {
                if (Read([source()]) is { Count: > 0 } servers && !servers.SequenceEqual(Read([target])))
                {
                    var text = string.Concat(servers.Select(server => $"nameserver {server}\n"));
                    AtomicFile.Write(target, Encoding.UTF8.GetBytes(text), durable: false);
                }

                lastError = null;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                if (e.Message != lastError)
                {
                    logger.LogWarning("Failed to pass the name servers to the DNS replica: {Reason}", e.Message);
                }

                lastError = e.Message;
            }

            await Polling.NextAsync(PollInterval, time, cancellationToken);
        }
    }

    /// <summary>The name servers of the first file that has any.</summary>
    internal static List<IPAddress> Read(IEnumerable<string> paths) =>
        paths
            .Where(File.Exists)
            .Select(path => ResolvConf.Read(path).Addresses.Distinct().ToList())
            .FirstOrDefault(servers => servers.Count > 0)
        ?? [];
}
