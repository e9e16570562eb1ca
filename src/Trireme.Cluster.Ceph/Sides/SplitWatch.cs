using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Component.Reachability;
using Trireme.Primitives;

namespace Trireme.Cluster.Sides;

/// <summary>Tells the witness when this node loses the other side, and carries out its verdict.</summary>
/// <remarks>
/// It sends nothing while all connections work. During a verdict, both sides drop each other's traffic, so that a link
/// which flaps disturbs the winner once.
/// </remarks>
internal sealed class SplitWatch(
    CephDirectory directory,
    string name,
    IPAddress address,
    Func<IEnumerable<IPAddress>> unreachablePeers,
    TimeProvider time,
    ILogger logger
)
{
    private const int MaxSuspectPorts = 8;

    // They last longer than the pause after them, so that the reports of both sides overlap.
    private const int MaxUnconfirmedRefusals = 24;
    private static readonly TimeSpan s_restInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(0.25);
    private static readonly TimeSpan s_answerLifetime = TimeSpan.FromSeconds(4);

    private readonly SideFilter _filter = new(time);
    private readonly SideFile _standing = new(SideFile.DefaultPath, time);
    private readonly LinkProbe _probe = new(address, time);
    private readonly StalledConnections _stalled = new(time);
    private readonly FailedConnects _failedConnects = new(time);
    private SplitVerdict _verdict;
    private int _refusals;
    private long _answeredAt = time.GetTimestamp();

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var hasSides = File.Exists(directory.Sides);
            var hasSymptoms =
                hasSides && (unreachablePeers().Any() || _stalled.Read().Count > 0 || _failedConnects.AreRising());
            if (hasSymptoms || _verdict != SplitVerdict.None)
            {
                await RoundAsync(cancellationToken);
            }
            else
            {
                Rest();
            }

            await Polling.NextAsync(hasSides ? s_interval : s_restInterval, time, cancellationToken);
        }
    }

    private void Rest()
    {
        _answeredAt = time.GetTimestamp();
        _standing.Write(SideStanding.Connected);
    }

    private async Task RoundAsync(CancellationToken cancellationToken)
    {
        var plan = SidePlan.Load(directory);
        var own = plan?.Sides.FirstOrDefault(side => side.Has(name));
        if (plan?.Witness is null || own is null)
        {
            await FollowAsync(SplitVerdict.None, [], cancellationToken);
            Rest();
            return;
        }

        var other = plan.OtherThan(own.Name);
        var servers = other.Machines.Where(machine => machine.IsServer).Select(AddressOf);
        var hasLostServers = !servers.Except(unreachablePeers()).Any();
        var stalled = _stalled.Read().Where(peer => other.Addresses().Contains(peer.Address));
        List<int> suspects = [.. stalled.Select(peer => peer.Port).Distinct().Take(MaxSuspectPorts)];
        var isSuspect = _verdict != SplitVerdict.None || hasLostServers || LinkProbe.IsOutage(suspects.Count);
        if (!isSuspect && !_failedConnects.AreRising())
        {
            Rest();
            return;
        }

        var report = await _probe.TestAsync(own, other, suspects);

        // Connections fail for many reasons, and alone are no evidence that silence means a split.
        if (!isSuspect && (report != SplitReport.Refused || ++_refusals > MaxUnconfirmedRefusals))
        {
            _refusals = 0;
            _failedConnects.Dismiss();
            Rest();
            return;
        }

        var witness = new IPEndPoint(IPAddress.Parse(plan.Witness), CephConfig.WitnessPort);
        var answer = await SideExchange.AskAsync(address, witness, plan.Key, report, time);
        _answeredAt = answer is null ? _answeredAt : time.GetTimestamp();
        var isWitnessSilent = time.GetElapsedTime(_answeredAt) > s_answerLifetime;
        var verdict = answer ?? (isWitnessSilent ? SplitVerdict.None : _verdict);
        await FollowAsync(verdict, other.Addresses(), cancellationToken);
        _standing.Write(
            verdict switch
            {
                SplitVerdict.Lost => SideStanding.Excluded,
                _ when isWitnessSilent && report == SplitReport.CutOff => SideStanding.Alone,
                _ => SideStanding.Connected,
            }
        );
    }

    private static IPAddress AddressOf(SideMachine machine) => IPAddress.Parse(machine.Address);

    private async Task FollowAsync(SplitVerdict verdict, List<IPAddress> others, CancellationToken cancellationToken)
    {
        await _filter.DropAsync(verdict == SplitVerdict.None ? [] : others, cancellationToken);
        if (verdict != _verdict)
        {
            var news = verdict switch
            {
                SplitVerdict.Won => "lets this side continue, and has cut the other off",
                SplitVerdict.Lost => "has cut this side off, because the sides lost each other",
                _ => "cuts neither side off",
            };
            logger.LogWarning("The witness {News}", news);
        }

        _verdict = verdict;
    }
}
