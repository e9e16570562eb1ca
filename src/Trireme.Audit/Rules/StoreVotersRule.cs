using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StoreVotersRule() : Rule(
    "store-voters",
    "A store with one or two voters stops when one is lost. An even number tolerates no more losses than one fewer.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from voters in new[] { cluster.ControlPlane.Voters }
        where voters.Count == 1 || (voters.Count > 0 && voters.Count % 2 == 0)
        select new Finding(
            voters.Count < 3 ? Level.Critical : Level.Info, Subject.Of("the store"),
            $"{cluster.ControlPlane.Needed} of {voters.Count} voters must agree ({voters.Select(v => v.Machine).Listed()})", EveryChange, "until the machine is repaired, or a snapshot restored",
            Mend.Run("Have three voters or five. Or see whether one is enough for you", "trireme advise"));
}
