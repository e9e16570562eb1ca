using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StoreLearnerRule() : Rule(
    "store-learner",
    "A member that stays a learner looks like a server and has no vote. It also keeps others from joining.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from member in cluster.ControlPlane.Members
        where member.IsLearner
        select new Finding(
            Level.Warning, Subject.Of($"the store's member on {member.Machine}"), "it has no vote", "the loss that it was to make bearable", UntilSomebodyActs,
            Mend.Run("Unless it joins just now, promote or remove it", cluster.ControlPlane.IsTrireme ? "trireme status" : "etcdctl member list"));
}
