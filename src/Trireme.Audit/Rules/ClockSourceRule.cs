using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class ClockSourceRule() : Rule(
    "clock-source",
    "Machines with one time server follow it wherever it goes, all at once.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from machine in cluster.Machines
        where machine.Facts.TimeSources?.Count == 1 && !ControlPlane.IsInCloud(machine.Node)
        group machine.Node.Name by machine.Facts.TimeSources![0] into machines
        select new Finding(
            Level.Warning, Subject.Of($"the time server {machines.Key}"), $"{machines.Listed()} know no other", "every certificate and token, should it go wrong", UntilSomebodyActs,
            new("Name three, or a pool"));
}
