using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class LossCascadeRule() : Rule(
    "loss-cascade",
    "The loss of each machine and zone is played through: who is gone, who finds a place, who needs whom to start. This names pods that would wait for ever, however the circle runs.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from loss in cluster.Losses
        where loss.Waits.Count > 0 && !loss.StopsStore && !loss.StopsApi
        select new Finding(
            Level.Critical, Subject.Of(loss.Domain.ToString()), $"after its loss {loss.Waits.Select(w => $"{w.Key} waits for {w.Value}").Listed()}, which does not come back",
            loss.Waits.Keys.Listed(), UntilSomebodyActs, new($"Give {loss.Waits.Values.Listed()} a replica elsewhere"));
}
