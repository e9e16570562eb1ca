using Trireme.Api.Documents;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class RolloutTwoWritersRule()
    : Rule(
        "rollout-two-writers",
        "A rolling update starts the new pod before the old one stops. Both then write to the claim, which can "
            + "corrupt a database."
    )
{
    private const string Recreate = """{"type":"Recreate","rollingUpdate":null}""";

    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload.Object is Deployment
        from claim in SurgeClaims
            .Of((Deployment)workload.Object, name => cluster.Find<PersistentVolumeClaim>(workload.Namespace, name))
            .Take(1)
        select new Finding(
            Level.Warning,
            Subject.Of(workload),
            SurgeClaims.Describe(claim),
            "its data, at each rollout",
            UntilSomebodyActs,
            Mend.Set("Stop the old pod first", workload.Object, "spec.strategy", ApiNode.Parse(Recreate))
        );
}
