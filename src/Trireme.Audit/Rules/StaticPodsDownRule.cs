using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StaticPodsDownRule() : Rule(
    "static-pods-down",
    "A server whose API server, scheduler or balancer crashes is a ready node, and the others hide it until one of them is lost.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from pod in cluster.StaticPods

        // Of nodes and store members that are away other rules speak.
        where cluster.Find<Node>(null, pod.Spec?.NodeName)?.IsUp != false && (pod.IsReady() || !cluster.ControlPlane.PodsOf("etcd").Contains(pod))
        let trouble = cluster.Health.TroubleOf(pod)
        where trouble is not null
        select new Finding(
            Level.Warning, Subject.Of(pod), trouble, $"what it does on {pod.Spec?.NodeName}, and so the reserve for the next loss", "now, and " + UntilSomebodyActs,
            Mend.Kubectl("See why, and mend its manifest on that machine", "logs", pod, "--all-containers", "--tail=50"));
}
