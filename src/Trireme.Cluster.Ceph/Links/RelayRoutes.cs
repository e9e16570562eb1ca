using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Cluster.Daemons;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Links;

/// <summary>A route through another node. A new attempt installs it again, in case the kernel dropped it.</summary>
internal sealed record RelayRoute(IPAddress Peer, IPAddress Relay, int Attempt);

/// <summary>Routes this machine's Ceph traffic through other nodes. Open connections continue.</summary>
/// <remarks>Other ports keep the direct route, so the failure detector sees when the link is repaired.</remarks>
internal sealed class RelayRoutes(AddressFamily family)
{
    private const int Table = 7450;

    // "iif lo" leaves forwarded packets alone, so two relays cannot form a loop.
    private static readonly string[] s_rules =
    [
        .. from side in new[] { "sport", "dport" }
        from ports in new[] { $"{Ports.CephMonitor}", $"{CephConfig.FirstPort}-{CephConfig.LastPort}" }
        select $"priority {Table} iif lo ipproto 6 {side} {ports} table {Table}",
        // Probes between two sides must test the link, and not a relay.
        $"priority {Table + 1} nop",
        .. from side in new[] { "sport", "dport" }
        let ports = $"{CephConfig.FirstProbePort}-{CephConfig.LastProbePort}"
        select $"priority {Table - 1} iif lo ipproto 6 {side} {ports} goto {Table + 1}",
    ];

    private IReadOnlyList<RelayRoute>? _applied;

    /// <summary>Replaces all routes, including those of an earlier process.</summary>
    /// <exception cref="IOException">The kernel refused a route or rule.</exception>
    public async Task ApplyAsync(IReadOnlyList<RelayRoute> routes, CancellationToken cancellationToken)
    {
        if (_applied?.SequenceEqual(routes) == true)
        {
            return;
        }

        _applied = null;

        // This fails where there is nothing to remove.
        await RunAsync(
            [.. s_rules.Select(rule => $"rule del {rule}"), $"route flush table {Table}"],
            cancellationToken
        );
        _applied = routes;
        string[] additions =
        [
            .. routes.Select(route => $"route replace {route.Peer} via {route.Relay} table {Table}"),
            .. s_rules.Select(rule => $"rule add {rule}"),
        ];
        if (routes.Count > 0 && await RunAsync(additions, cancellationToken) is { Succeeded: false } result)
        {
            throw new IOException($"cannot relay Ceph's traffic: {result.FirstErrorLine}");
        }
    }

    private Task<ProcessResult> RunAsync(string[] commands, CancellationToken cancellationToken)
    {
        string[] arguments = [family == AddressFamily.InterNetwork ? "-4" : "-6", "-force", "-batch", "-"];
        var process = new ChildProcess("ip", arguments, TimeSpan.FromSeconds(30))
        {
            Input = string.Join('\n', commands) + '\n',
        };
        return process.RunAsync(cancellationToken);
    }
}
