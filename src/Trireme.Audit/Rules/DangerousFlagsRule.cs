using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class DangerousFlagsRule() : Rule(
    "dangerous-flags",
    "Flags that were right on one bad day, or for one server, split the cluster at its next start.")
{
    private static readonly (string Component, string Name, string Value, string Dies)[] s_flags =
    [
        ("etcd", "--force-new-cluster", "true", "the one store: at its next start this member goes on alone"),
        ("etcd", "--unsafe-no-fsync", "true", "acknowledged writes, at a power cut"),
        ("kube-scheduler", "--leader-elect", "false", "that one scheduler gives room away"),
        ("kube-controller-manager", "--leader-elect", "false", "that one controller makes and removes pods"),
    ];

    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from flag in s_flags
        from pod in cluster.ControlPlane.PodsOf(flag.Component)
        where cluster.ControlPlane.Servers.Count > 1 && pod.Spec.Words.Flag(flag.Name) == flag.Value
        select new Finding(Level.Critical, Subject.Of(pod), $"it has {flag.Name}={flag.Value}", flag.Dies, UntilSomebodyActs, new("Take the flag out of its manifest"));
}
