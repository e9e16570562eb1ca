using Trireme.Api.Pods;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class ElectedComponentsRule() : Rule(
    "elected-components",
    "Of several servers only one has a scheduler or a controller manager that works.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from component in new[] { "kube-scheduler", "kube-controller-manager" }
        let pods = cluster.ControlPlane.PodsOf(component).ToList()
        where cluster.ControlPlane.Servers.Count > 1 && pods.Count > 0 && pods.Count(p => p.IsReady()) < 2
        select new Finding(
            Level.Critical, Subject.Of(component), $"{pods.Count(p => p.IsReady())} on {cluster.ControlPlane.Servers.Count} servers is ready", "that lost pods are replaced", UntilRepair,
            Mend.Run("Give each server its manifest in /etc/kubernetes/manifests", $"kubectl get pods -n kube-system -o wide -l component={component}"));
}
