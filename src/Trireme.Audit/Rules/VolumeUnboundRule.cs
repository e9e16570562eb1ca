using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class VolumeUnboundRule() : Rule(
    "volume-unbound",
    "A pod whose claim has lost its volume, or never gets one, does not start.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from claim in cluster.All<PersistentVolumeClaim>()
        where claim.Status?.Phase == "Lost" || (claim.Status?.Phase == "Pending" && cluster.IsSettled(claim)
            && cluster.In<Pod>(claim.Namespace).Any(p => cluster.IsSettled(p) && VolumeClaims.NamesOf(p).Contains(claim.Name)))
        select new Finding(
            Level.Warning, Subject.Of(claim), $"it is {claim.Status!.Phase}", "the pods that use it", "now, and " + UntilSomebodyActs, Mend.Kubectl("Its events say why", "describe", claim));
}
