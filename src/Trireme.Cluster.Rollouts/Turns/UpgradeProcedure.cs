using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Client.Events;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Turns;

/// <summary>Grants the turns of an upgrade in its order, which machines of every release follow.</summary>
internal sealed class UpgradeProcedure(
    string machine,
    Func<IPAddress, bool> isApiReady,
    IEventRecorder events,
    ILogger logger
) : IRolloutProcedure
{
    public async Task<Rollout> AdvanceAsync(Rollout rollout, RolloutStep step, CancellationToken cancellationToken)
    {
        var order = step.Rollouts.Order.Order!;
        var machines = await UpgradeSurvey
            .Of(step.Nodes, step.Members, isApiReady)
            .WithWitnessesAsync(step.Members, step.Etcd, order.Target(), cancellationToken);
        await TellWitnessesAsync(order, step, cancellationToken);
        var seen = RolloutProgress.Of(order, machines) with { Revision = rollout.Revision };
        if (!seen.IsActive)
        {
            return seen;
        }

        if (step.IsPaused)
        {
            step.Timer.Restart();
            return seen with { Message = DisruptionPolicy.PausedMessage };
        }

        var decision = UpgradePlanner.Next(order, machines);
        var waitsFor = (decision as UpgradeStep.Wait)?.Reason;
        step.Timer.Observe($"{order.Id}/{order.Turn}/{waitsFor}");
        var next = decision switch
        {
            UpgradeStep.Give give => order with { Turn = give.Turn },
            UpgradeStep.Done => order with { Turn = null, State = UpgradeState.Done },
            UpgradeStep.Fail fail => order.Stop(fail.Reason),
            _ when step.Timer.Elapsed.TotalSeconds < seen.TimeoutSeconds => order,
            _ => order.Stop($"no progress for {seen.TimeoutSeconds / 60} minutes: {waitsFor}"),
        };
        if (next.State == UpgradeState.Done)
        {
            await ClusterDns.RenewAsync(step.Client, next.Program.Hash.Short, cancellationToken);
        }

        var orders = new UpgradeOrders(step.Client);
        if (next != order && await orders.TryWriteAsync(step.Rollouts.Order, next, cancellationToken))
        {
            Report(next);
        }

        return seen with
        {
            Message = waitsFor,
        };
    }

    // They get only what is stored, since a turn counts from then.
    private static async Task TellWitnessesAsync(
        UpgradeOrder order,
        RolloutStep step,
        CancellationToken cancellationToken
    )
    {
        if (step.Etcd is not { } etcd || !step.Witnesses.Any())
        {
            return;
        }

        foreach (var architecture in UpgradeSurvey.ArchitecturesOf(order.Target()))
        {
            var text = JsonSerializer.Serialize(order.For(architecture)!, UpgradeJson.Default.UpgradeOrder);
            await RolloutTopic.UpgradeOf(architecture).TellWitnessesAsync(etcd, text, cancellationToken);
        }
    }

    private void Report(UpgradeOrder order)
    {
        var version = order.Program.Version;
        switch (order.State)
        {
            case UpgradeState.Failed:
                logger.LogError("The upgrade to {Version} has stopped: {Reason}", version, order.Reason);
                var message = $"The upgrade to {version} has stopped: {order.Reason}";
                events.OfNode(machine, "Warning", "UpgradeFailed", message);
                break;
            case UpgradeState.Done:
                logger.LogInformation("The upgrade to {Version} is complete", version);
                events.OfNode(machine, "Normal", "UpgradeDone", $"All machines run {version}");
                break;
            default:
                var (name, part) = order.Turn!;
                logger.LogInformation("Upgrade to {Version}: upgrading {Machine} ({Part})", version, name, part);
                break;
        }
    }
}
