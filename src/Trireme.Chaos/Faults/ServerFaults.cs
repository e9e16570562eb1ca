using Trireme.Cluster;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.Control;

namespace Trireme.Chaos.Faults;

/// <summary>What is done to the real server that this program runs on: only what heals without us, should we die in the midst of it.</summary>
public static class ServerFaults
{
    /// <summary>The table, with the names that these faults have in labs.</summary>
    public static IEnumerable<Fault> Of(MachineDirectory directory, MachineConfig config) => ProcessFaults.Targets
        .Where(target => MachineComponents.Due(config).Contains(target.Component))
        .Select(target => target.Killed((_, stop) => KillAsync(new SupervisorClient(directory), config.Name, target.Component, stop)) with { Widest = Spread.One, Machines = [config.Name] });

    private static async Task KillAsync(SupervisorClient supervisor, string machine, string component, CancellationToken cancellationToken)
    {
        // The supervisor takes the order also when there is nothing to kill.
        if (!(await supervisor.SendAsync(new SupervisorRequest("list"), cancellationToken)).Components.Any(c => c.Name == component && c.Pid is not null))
        {
            throw new FaultMissedException($"{component} is not running on {machine}");
        }

        if ((await supervisor.SendAsync(new SupervisorRequest("kill", component), cancellationToken)).Error is { } error)
        {
            throw new FaultMissedException($"The supervisor of {machine} did not kill {component}: {error}");
        }
    }
}
