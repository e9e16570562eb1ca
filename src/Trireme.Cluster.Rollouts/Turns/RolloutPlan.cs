using Trireme.Cluster.Drains;

namespace Trireme.Cluster.Turns;

/// <summary>A machine of a plan, with the pods that its drain would evict, as NAMESPACE/NAME.</summary>
public sealed record PlannedTurn(string Machine, string Role, IReadOnlyList<string> Evictions);

/// <summary>What a rollout would do, and what would prevent its start. Printed as JSON: only add fields.</summary>
public sealed record RolloutPlan(IReadOnlyList<PlannedTurn> Turns, IReadOnlyList<string> Obstacles)
{
    /// <summary>What it would have to wait for at present.</summary>
    public IReadOnlyList<string> Warnings { get; init; } = [];

    internal static async Task<RolloutPlan> CreateAsync(
        Rollout rollout,
        IReadOnlyList<TurnMachine> machines,
        NodeDrain drain,
        CancellationToken cancellationToken
    )
    {
        List<PlannedTurn> turns = [];
        List<string> obstacles = [];
        var hasOtherNodes = machines.Count(machine => machine.Node is not null) > 1;
        foreach (var name in RolloutPlanner.TurnsOf(rollout, machines).Select(turn => turn.Machine))
        {
            if (machines.Named(name) is not { } machine)
            {
                obstacles.Add($"{name}: no such machine");
                continue;
            }

            var pods = rollout.IsReboot ? await drain.ListEvictableAsync(name, cancellationToken) : [];
            var unmanaged = rollout.Force ? null : NodeDrain.FindUnmanaged(pods);
            if ((RolloutPlanner.FindObstacle(rollout, machine, machines) ?? unmanaged) is { } obstacle)
            {
                obstacles.Add($"{name}: {obstacle}");
            }

            var role = machine switch
            {
                { Node: null } => "witness",
                { IsServer: true } => "server",
                _ => "worker",
            };
            turns.Add(new PlannedTurn(name, role, hasOtherNodes ? pods.ConvertAll(NodeDrain.NameOf) : []));
        }

        return new RolloutPlan(turns, obstacles);
    }
}
