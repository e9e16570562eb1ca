using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Turns;
using Trireme.Primitives;

namespace Trireme.Cluster.Shutdowns;

/// <summary>An order that has not been given yet, and the machines that will not follow it.</summary>
/// <param name="Order">What the machines are told.</param>
/// <param name="Warnings">For people.</param>
/// <param name="StayOn">The running machines that cannot power themselves off.</param>
public sealed record ShutdownPlan(ShutdownOrder Order, IReadOnlyList<string> Warnings, IReadOnlyList<string> StayOn);

/// <summary>How a shutdown ended, and the nodes whose pods did not stop in time.</summary>
public sealed record ShutdownResult(bool IsCancelled, IReadOnlyList<string> Late)
{
    /// <summary>Some of the pods that the deadline killed within their grace period.</summary>
    public IReadOnlyList<string> Killed { get; init; } = [];
}

/// <summary>What <c>trireme shutdown</c> does. It needs the API, and etcd through a server's certificates.</summary>
public sealed class ShutdownAdmin(
    MachineDirectory directory,
    MachineConfig config,
    IApiClient client,
    TimeProvider time
)
{
    // A node writes its own report, and must not be able to overfill the order.
    private const int MaxBootLength = 100;

    private static readonly TimeSpan s_followInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>A battery does not wait, so a machine that cannot take part is only a warning.</summary>
    public async Task<ShutdownPlan> PlanAsync(
        TimeSpan timeout,
        TimeSpan startTimeout,
        CancellationToken cancellationToken
    )
    {
        await using var etcd = EtcdMembers.OpenStore(directory, config.AdvertiseAddress, time);
        var nodes = (await client.ListAsync<Node>(null, null, cancellationToken)).Items;
        var members = await EtcdMembers.ListOwnAsync(directory, config, time, cancellationToken);
        List<ShutdownMachine> machines = [];
        List<string> warnings = [];
        List<string> stayOn = [];
        foreach (var machine in TurnMachine.Survey(nodes, members ?? [], _ => true))
        {
            var report = machine.Node is not null
                ? machine.Report
                : TurnJson.TryRead(
                    await RolloutTopic.Turns.ReadWitnessAsync(etcd, machine.Name, cancellationToken),
                    TurnJson.Default.TurnReport
                );
            var isUp = machine.Node?.IsUp() ?? machine.Trouble is null;
            if (isUp && report is not { RebootObstacle: null, Boot.Length: <= MaxBootLength })
            {
                stayOn.Add(machine.Name);
            }

            if (report is not { Boot.Length: <= MaxBootLength })
            {
                warnings.Add($"{machine.Name} stays on: its supervisor has not reported");
                continue;
            }

            machines.Add(new(machine.Name, report.Boot, machine.Node is not null, isUp));
            if (!isUp || report.RebootObstacle is not null)
            {
                warnings.Add($"{machine.Name} may stay on: {report.RebootObstacle ?? "it is not ready"}");
            }
        }

        var order = new ShutdownOrder(
            Rollout.NewId(),
            time.GetUtcNow(),
            (int)timeout.TotalSeconds,
            (int)startTimeout.TotalSeconds,
            [.. machines]
        );
        return new(order, warnings, stayOn);
    }

    /// <summary>Gives the order unless one is running, and follows it until the machines power off.</summary>
    /// <exception cref="PhaseException">The servers did not carry it out.</exception>
    public async Task<ShutdownResult> RunAsync(
        ShutdownOrder wanted,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        await using var etcd = EtcdMembers.OpenStore(directory, config.AdvertiseAddress, time);
        var board = new DisruptionBoard(etcd, time);
        var order = (await board.ChangePauseAsync(pause => Begin(pause, wanted), cancellationToken))!.Shutdown!;
        progress("Stopping all pods. This continues without the command; 'trireme automation resume' cancels it.");
        var began = time.GetTimestamp();
        HashSet<string> shown = [];
        while (time.GetElapsedTime(began).TotalSeconds < order.TimeoutSeconds)
        {
            try
            {
                var current = (await board.ReadAsync(cancellationToken)).Paused?.Shutdown;
                if (current?.Id != order.Id)
                {
                    return new(IsCancelled: true, []);
                }

                if (current.Stage == ShutdownStage.PoweringOff)
                {
                    return new(IsCancelled: false, current.Late ?? []) { Killed = current.Killed ?? [] };
                }

                var nodes = await client.ListAsync<Node>(null, null, cancellationToken);
                foreach (var node in ShutdownConductor.StoppedAmong(nodes.Items, order).Where(shown.Add))
                {
                    progress($"{node}: pods stopped and volumes unmounted");
                }
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                // Machines that have the order keep its deadline without the cluster.
            }

            await Task.Delay(s_followInterval, time, cancellationToken);
        }

        throw new PhaseException("The servers did not confirm the shutdown in time. Check which machines are still on");
    }

    internal static AutomationPause Begin(AutomationPause? pause, ShutdownOrder order)
    {
        if (pause?.Shutdown is not { } earlier)
        {
            return (pause ?? new("trireme shutdown", order.Since)) with
            {
                Shutdown = order with { KeepsPause = pause is not null },
            };
        }

        if (order.Machines.All(machine => earlier.Stops(machine.Boot)))
        {
            return pause;
        }

        // The power has failed again during the start. A machine that is still off may look ready.
        var machines = order.Machines.Select(machine =>
            machine.WasUp && !earlier.Machines.Any(before => before.Boot == machine.Boot)
                ? machine
                : machine with
                {
                    OffSince = earlier.OffSince(machine.Name),
                }
        );
        return pause with { Shutdown = order with { KeepsPause = earlier.KeepsPause, Machines = [.. machines] } };
    }
}
