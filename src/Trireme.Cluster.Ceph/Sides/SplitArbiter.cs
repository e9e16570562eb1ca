using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Members;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Sides;

/// <summary>Runs <see cref="SplitPolicy"/> on the witness, answers the nodes, and cuts the loser off from both quorums.</summary>
internal sealed class SplitArbiter(CephDirectory directory, IPAddress address, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_restInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_verdictInterval = TimeSpan.FromSeconds(0.5);

    private readonly Lock _lock = new();
    private readonly SplitPolicy _policy = new(time);
    private readonly SideFilter _filter = new(time);
    private readonly Wakeup _heard = new(time);
    private volatile SidePlan? _plan;

    // What the nodes are told: only a verdict that this machine enforces.
    private volatile string? _winner;

    /// <summary>Whether this machine's etcd member and monitor are both in a quorum.</summary>
    public required Func<CancellationToken, Task<bool>> HasQuorum { get; init; }

    /// <summary>Records an automatic action, its cause and its outcome.</summary>
    public required Action<string, string, string> Record { get; init; }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!File.Exists(directory.Sides))
        {
            await Polling.NextAsync(s_restInterval, time, cancellationToken);
        }

        using var listener = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(address, CephConfig.WitnessPort));
        listener.Listen();
        await Loops.RunTogetherAsync(cancellationToken, stop => AcceptAsync(listener, stop), JudgeAsync);
    }

    private async Task AcceptAsync(Socket listener, CancellationToken cancellationToken)
    {
        while (true)
        {
            var client = await listener.AcceptAsync(cancellationToken);
            if (_plan is { } plan)
            {
                _ = SideExchange.AnswerAsync(client, plan.Key, (sender, report) => Hear(plan, sender, report), time);
            }
            else
            {
                client.Dispose();
            }
        }
    }

    private SplitVerdict Hear(SidePlan plan, IPAddress sender, SplitReport report)
    {
        if (plan.Sides.FirstOrDefault(side => side.Addresses().Contains(sender)) is not { } side)
        {
            return SplitVerdict.None;
        }

        if (report != SplitReport.Check && side.Machines[side.Addresses().IndexOf(sender)] is { IsServer: true } server)
        {
            lock (_lock)
            {
                _policy.Hear(side.Name, server.Name, report);
            }

            _heard.Call();
        }

        return _winner switch
        {
            null => SplitVerdict.None,
            var winner when winner == side.Name => SplitVerdict.Won,
            _ => SplitVerdict.Lost,
        };
    }

    private async Task JudgeAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var plan = _plan = SidePlan.Load(directory) is { Sides.Length: 2 } loaded ? loaded : null;
            var hasQuorum = _winner is null || await HasQuorum(cancellationToken);
            string? winner = null;
            if (plan is not null)
            {
                lock (_lock)
                {
                    _policy.Step(plan, hasQuorum, mayBegin: !PauseMarker.IsSet(directory.Machine));
                    winner = _policy.Winner;
                }
            }

            var loser = winner is null ? null : plan!.OtherThan(winner);
            await _filter.DropAsync(loser?.Addresses() ?? [], cancellationToken);
            if (winner != _winner)
            {
                _winner = winner;
                var outcome = loser is null ? "both sides take part" : $"{winner} continues, {loser.Name} is cut off";
                logger.LogWarning("Because {Cause}, {Outcome}", _policy.Cause, outcome);
                Record("ChooseSide", _policy.Cause, outcome);
            }

            await _heard.WaitAsync(
                winner is null ? Polling.Align(s_restInterval) : s_verdictInterval,
                cancellationToken
            );
        }
    }
}
