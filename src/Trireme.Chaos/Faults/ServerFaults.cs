using Trireme.Cluster;
using Trireme.Cluster.Supervision;

namespace Trireme.Chaos.Faults;

/// <summary>What is done to the real server that this program runs on: only what heals without us, should we die in the midst of it.</summary>
public static class ServerFaults
{
    /// <summary>The table, with the names that these faults have in labs. Whatever their aim, a strike has to name this machine: no other can be reached.</summary>
    public static IEnumerable<Fault> Of(MachineDirectory directory, MachineConfig config) => ProcessFaults.Targets
        .Where(target => MachineComponents.Due(config).Contains(target.Component))
        .Select(target => target.Killed((strike, stop) => KillAsync(new SupervisorClient(directory), config.Name, target.Component, strike, stop)) with { Widest = Spread.One });

    private static async Task KillAsync(SupervisorClient supervisor, string machine, string component, Strike strike, CancellationToken cancellationToken)
    {
        if (!strike.Machines.SequenceEqual([machine]))
        {
            throw new FaultMissedException($"Only {machine} can be hit from here, not {string.Join(", ", strike.Machines)}");
        }

        // The supervisor takes the order also when there is nothing to kill.
        if (!(await supervisor.SendAsync(new SupervisorRequest("list"), cancellationToken)).Components.Any(c => c.Name == component && c.Pid is not null))
        {
            throw new FaultMissedException($"{component} does not run on {machine}");
        }

        if ((await supervisor.SendAsync(new SupervisorRequest("kill", component), cancellationToken)).Error is { } error)
        {
            throw new FaultMissedException($"The supervisor of {machine} did not kill {component}: {error}");
        }
    }
}
