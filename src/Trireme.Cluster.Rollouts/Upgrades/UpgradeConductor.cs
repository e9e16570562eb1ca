using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Membership;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.Cluster.Upgrades;

/// <summary>Carries an order on: gives machines their turns, one after the other. Every server runs one; that of the store's leader acts.</summary>
/// <remarks>It remembers nothing that counts: another server goes on where it stood, and should two of them think that they lead, the ConfigMap takes the word of one only.</remarks>
/// <param name="machine">Name of the machine on which this runs.</param>
/// <param name="client">An administrator's.</param>
/// <param name="members">Asks the store's members.</param>
/// <param name="isReady">Whether the API server at an address is ready.</param>
/// <param name="events">Tells people.</param>
/// <param name="time">Clock and timeouts.</param>
/// <param name="logger">Says what was done.</param>
internal sealed class UpgradeConductor(
    string machine, IApiClient client, Func<CancellationToken, Task<IReadOnlyList<EtcdMember>>> members, Func<IPAddress, bool> isReady, IEventRecorder events, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_idle = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);

    private readonly UpgradeOrders _orders = new(client.Confirmed());
    private (string What, long Since) _situation;
    private bool _rolling;

    /// <summary>How long nothing may move. Longer than a machine takes that tries a program in vain and goes back.</summary>
    internal TimeSpan Patience { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>Opens the store, where witnesses speak; null when it is external.</summary>
    public Func<IRevisionedStore>? OpenStore { get; init; }

    /// <summary>Spares the reads while no upgrade is in progress.</summary>
    public ObjectWatch<ConfigMap>? Watch { get; init; }

    /// <summary>Runs until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var rolling = await TryLookAsync(cancellationToken);
            await Polling.NextAsync(rolling ? s_interval : s_idle, time, cancellationToken);
        }
    }

    private async Task<bool> TryLookAsync(CancellationToken cancellationToken)
    {
        try
        {
            _rolling = !UpgradeOrders.IsIdle(Watch) && await LookAsync(cancellationToken);
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException or MembershipException or StoreUnavailableException or IOException)
        {
            logger.LogDebug("Failed to check the upgrade status: {Reason}", e.Message);
        }

        return _rolling;
    }

    /// <summary>Does what is to be done now.</summary>
    /// <returns>Whether an upgrade is under way.</returns>
    internal async Task<bool> LookAsync(CancellationToken cancellationToken)
    {
        var kept = await _orders.ReadAsync(cancellationToken);
        if (kept.Order is not { State: UpgradeState.Rolling } order)
        {
            return false;
        }

        var store = await members(cancellationToken);

        // With an external store nobody leads, and all servers conduct.
        if (store.Count > 0 && !store.Any(m => m.Describe() == machine && m.Status?.IsLeader == true))
        {
            return true;
        }

        // The Nodes are read after the order: whoever changes itself has said so before it looked at the order for the last time.
        var nodes = await client.Confirmed().ListAsync<Node>(null, null, cancellationToken);
        await using var notes = OpenStore?.Invoke();
        if (notes is not null && await new DisruptionBoard(notes, time).ReadAsync(cancellationToken) is { Paused: not null } or { Turn: not null })
        {
            // Time spent paused, or waiting for a reboot or settings change, does not count as a stalled upgrade.
            _situation = default;
            return true;
        }

        var machines = await UpgradeSurvey.Of(nodes.Items, store, isReady).WithWitnessesAsync(store, notes, order.Target(), cancellationToken);
        var next = Apply(order, UpgradePlanner.Next(order, machines));
        if (notes is not null && machines.Any(m => m.IsWitness))
        {
            // A turn counts only once the ConfigMap has it. The end is told before, for nobody looks after it.
            await WitnessUpgradeChannel.TellAsync(notes, next.State == UpgradeState.Rolling ? order : next, cancellationToken);
        }

        if (next.State == UpgradeState.Done)
        {
            await ClusterDns.RenewAsync(client, next.Program.Hash.Short, cancellationToken);
        }

        if (next != order && await _orders.TryWriteAsync(kept, next, cancellationToken))
        {
            Say(next);
        }

        return true;
    }

    private UpgradeOrder Apply(UpgradeOrder order, UpgradeStep step)
    {
        switch (step)
        {
            case UpgradeStep.Give give:
                return order with { Turn = give.Turn };
            case UpgradeStep.Done:
                return order with { Turn = null, State = UpgradeState.Done };
            case UpgradeStep.Fail fail:
                return order with { Turn = null, State = UpgradeState.Failed, Reason = fail.Reason };
            case UpgradeStep.Wait wait:
                var what = $"{order.Id} {order.Turn} {wait.Reason}";
                if (_situation.What != what)
                {
                    _situation = (what, time.GetTimestamp());
                }

                return time.GetElapsedTime(_situation.Since) < Patience
                    ? order
                    : order with { Turn = null, State = UpgradeState.Failed, Reason = $"no progress for {Patience.TotalMinutes:0} minutes: {wait.Reason}" };
            default:
                throw new InvalidOperationException($"Unknown step {step}");
        }
    }

    private void Say(UpgradeOrder order)
    {
        switch (order.State)
        {
            case UpgradeState.Failed:
                logger.LogError("The upgrade to {Version} has stopped: {Reason}", order.Program.Version, order.Reason);
                events.OfNode(machine, "Warning", "UpgradeFailed", $"The upgrade to {order.Program.Version} has stopped: {order.Reason}");
                break;
            case UpgradeState.Done:
                logger.LogInformation("The upgrade to {Version} is complete", order.Program.Version);
                events.OfNode(machine, "Normal", "UpgradeDone", $"All machines run {order.Program.Version}");
                break;
            default:
                logger.LogInformation("Upgrade to {Version}: upgrading {Machine} ({Part})", order.Program.Version, order.Turn?.Machine, order.Turn?.Part);
                break;
        }
    }
}
