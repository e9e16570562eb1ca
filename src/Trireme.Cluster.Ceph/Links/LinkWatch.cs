using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Cluster.Links;

/// <summary>Keeps Ceph from waiting for peers that this node cannot reach. It needs no API and no quorum.</summary>
/// <remarks>
/// Ceph does not resolve one broken link: each side has too few witnesses to have the other marked down. Both sides
/// therefore route around it. A peer that stays silent even then is treated as dead.
/// </remarks>
internal sealed class LinkWatch(
    CephDirectory directory,
    IPAddress address,
    Func<IEnumerable<IPAddress>> unreachablePeers,
    TimeProvider time,
    ILogger logger
)
{
    private const int MissesUntilReset = 4;
    private const int MissesUntilDead = 10;

    // TCP then waits at least 6 s for its next attempt.
    private const int RetransmissionsUntilReset = 5;
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<IPAddress, Detour> _detours = [];
    private readonly HashSet<IPAddress> _wereSilent = [];
    private readonly RelayRoutes _routes = new(address.AddressFamily);
    private readonly RelayProbe _probe = new(address, time);
    private readonly MdsSessions _sessions = new(directory.MdsSocket, logger);
    private string? _lastError;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await Polling.EveryAsync(s_interval, time, RoundAsync, cancellationToken);
        }
        finally
        {
            _probe.Listen(false);

            // Nobody would notice the failure of a relay that was left in place.
            await _routes.ApplyAsync([], CancellationToken.None);
        }
    }

    internal async Task RoundAsync(CancellationToken cancellationToken)
    {
        try
        {
            _wereSilent.UnionWith(SilentPeers());
            var unreachable = await AdvanceDetoursAsync(cancellationToken);
            var monitors = _detours.Count == 0 ? [] : ReadMonitors();
            var relays = _detours.Count == 0 ? [] : ReadSides() ?? monitors;
            await _routes.ApplyAsync(RoutesThrough([.. relays.Except(unreachable)]), cancellationToken);
            _probe.Listen(_detours.Count > 0);
            await LeaveDeadMonitorsAsync(monitors, cancellationToken);
            var dead = _detours.Where(pair => pair.Value.Misses >= MissesUntilDead).Select(pair => pair.Key);
            await _sessions.StopWaitingForAsync([.. dead], cancellationToken);
            await ResetStalledAsync(cancellationToken);
            _lastError = null;
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            var level = e.Message == _lastError ? LogLevel.Debug : LogLevel.Warning;
            logger.Log(level, "Failed to work around an unreachable node: {Error}", e.Message);
            _lastError = e.Message;
        }
    }

    /// <returns>The peers that are unreachable now.</returns>
    private async Task<List<IPAddress>> AdvanceDetoursAsync(CancellationToken cancellationToken)
    {
        var probed = _detours.ToList();
        var answers = await Task.WhenAll(probed.Select(pair => _probe.AnswersAsync(pair.Key, cancellationToken)));
        var unreachable = unreachablePeers().Where(peer => peer.AddressFamily == address.AddressFamily).ToList();
        foreach (var ((peer, detour), hasAnswered) in probed.Zip(answers))
        {
            var next = detour.Next(unreachable.Contains(peer), hasAnswered);
            if (next is { Works: true } && !detour.Works)
            {
                logger.LogWarning("Relaying Ceph's traffic to {Peer} through another node", peer);
            }

            if (next is not null)
            {
                _detours[peer] = next;
            }
            else if (_detours.Remove(peer) && detour.Works)
            {
                logger.LogInformation("Ceph's traffic to {Peer} takes the direct link again", peer);
            }
        }

        unreachable.ForEach(peer => _detours.TryAdd(peer, new()));
        return unreachable;
    }

    private List<IPAddress> SilentPeers() =>
        [.. _detours.Where(pair => pair.Value.Misses > 0).Select(pair => pair.Key)];

    private List<IPAddress> ReadMonitors() =>
        [.. (NodeState.LoadCluster(directory)?.Monitors ?? []).Select(monitor => IPAddress.Parse(monitor.Address))];

    // With two sides, the third monitor is on the witness, which is too far away to carry data.
    private List<IPAddress>? ReadSides() =>
        SidePlan.Load(directory) is { Sides: [_, ..] sides } ? [.. sides.SelectMany(side => side.Addresses())] : null;

    private List<RelayRoute> RoutesThrough(List<IPAddress> candidates)
    {
        if (
            candidates.Count == 0
            || InterfaceAddress.All().FirstOrDefault(a => a.Address.Equals(address)) is not { } link
        )
        {
            return [];
        }

        var subnet = new IPNetwork(address, link.PrefixLength);
        return
        [
            .. from pair in _detours
            let relay = pair.Value.RelayAmong([.. candidates.Where(subnet.Contains).Except([address, pair.Key])])
            where relay is not null
            select new RelayRoute(pair.Key, relay, pair.Value.Attempt),
        ];
    }

    // A kernel client stays with a dead monitor for 30 s, and meanwhile learns of no new metadata server.
    private async Task LeaveDeadMonitorsAsync(List<IPAddress> monitors, CancellationToken cancellationToken)
    {
        foreach (var monitor in monitors.Where(m => _detours.GetValueOrDefault(m)?.Misses == MissesUntilReset))
        {
            await ResetAsync(["dst", $"{new IPEndPoint(monitor, Ports.CephMonitor)}"], cancellationToken);
        }
    }

    // TCP doubles its pauses, so a connection would stay silent for up to as long as the outage has lasted.
    // Ceph reconnects at once after a reset, and resends its requests.
    private async Task ResetStalledAsync(CancellationToken cancellationToken)
    {
        var returned = _wereSilent.Except(SilentPeers()).ToList();
        foreach (var (own, peer) in returned.Count == 0 ? [] : TcpSockets.Unacknowledged(RetransmissionsUntilReset))
        {
            if (returned.Contains(peer.Address) && (IsCephPort(own.Port) || IsCephPort(peer.Port)))
            {
                await ResetAsync(["src", $"{own}", "dst", $"{peer}"], cancellationToken);
            }
        }

        _wereSilent.ExceptWith(returned);
    }

    private static bool IsCephPort(int port) =>
        port is Ports.CephMonitor or (>= CephConfig.FirstPort and < CephConfig.WitnessPort);

    private static Task<string> ResetAsync(string[] filter, CancellationToken cancellationToken) =>
        CephPrograms.RunAsync("ss", ["-KHnt", .. filter], cancellationToken);
}
