using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Sides;

/// <summary>Drops what the machines of a side send to this one. The rules expire unless they are renewed.</summary>
internal sealed class SideFilter(TimeProvider time)
{
    private const string Table = "table inet trireme-sides";
    private const int LifetimeSeconds = 10;
    private const int SshPort = 22;
    private static readonly TimeSpan s_renewal = TimeSpan.FromSeconds(3);

    private string _applied = Script([]);
    private long _appliedAt;

    /// <exception cref="PhaseException">The rules could not be set.</exception>
    public async Task DropAsync(IReadOnlyList<IPAddress> senders, CancellationToken cancellationToken)
    {
        var script = Script(senders);
        if (script == _applied && (senders.Count == 0 || time.GetElapsedTime(_appliedAt) < s_renewal))
        {
            return;
        }

        if (await NetworkTool.RunAsync("nft", ["-f", "-"], script, cancellationToken) is { } error)
        {
            throw new PhaseException($"nft failed: {error}");
        }

        (_applied, _appliedAt) = (script, time.GetTimestamp());
    }

    private static string Script(IReadOnlyList<IPAddress> senders)
    {
        const string Removal = $"{Table}\ndelete {Table}\n";
        if (senders.Count == 0)
        {
            return Removal;
        }

        var (match, type) =
            senders[0].AddressFamily == AddressFamily.InterNetwork ? ("ip", "ipv4_addr") : ("ip6", "ipv6_addr");
        var probes = $"{CephConfig.FirstProbePort}-{CephConfig.LastProbePort}";
        var open = $"{SshPort}, {CephConfig.WitnessPort}, {Ports.SupervisorMetrics}, {probes}";
        return $$"""
            {{Removal}}{{Table}} {
              set senders {
                type {{type}}
                timeout {{LifetimeSeconds}}s
                elements = { {{string.Join(", ", senders.Distinct())}} }
              }
              chain prerouting {
                type filter hook prerouting priority raw
                {{match}} saddr != @senders accept
                meta l4proto ipv6-icmp accept
                tcp dport { {{open}} } accept
                tcp sport { {{open}} } accept
                {{match}} saddr @senders drop
              }
            }

            """;
    }
}
