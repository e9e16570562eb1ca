using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Reporting;

/// <summary>Checks that every node gets a binary for its CPU, and can tell it from the others.</summary>
internal static class UpgradeArchitectureCheck
{
    private const string Name = "architectures";

    /// <summary>Returns null if one binary serves all machines.</summary>
    public static UpgradeCheck? Of(UpgradeTarget target, IReadOnlyList<UpgradeMachine> machines)
    {
        if (UpgradePlanner.MissingBuild(target, machines) is { } missing)
        {
            return new(Name, CheckResult.Refused, missing);
        }

        var foreign = machines
            .Where(machine =>
                machine is { TakesPart: true, IsWitness: false } && target.For(machine.Architecture) != target.Program
            )
            .ToList();
        if (foreign.Count == 0)
        {
            return null;
        }

        // Older versions fetch, and as coordinators wait for, only the binary that started the upgrade.
        var old = machines
            .Where(machine => machine.IsServer)
            .Union(foreign)
            .Where(machine => machine.Report is { Architecture: null })
            .Select(machine => machine.Name)
            .ToList();
        return old.Count == 0
            ? new UpgradeCheck(Name, CheckResult.Passed, "there is a binary for the architecture of every node")
            : new UpgradeCheck(
                Name,
                CheckResult.Refused,
                $"{string.Join(", ", old)}: too old for an upgrade of two architectures. "
                    + "Install the new package there and restart its service, one machine at a time, servers first"
            );
    }
}
