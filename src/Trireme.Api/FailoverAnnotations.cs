namespace Trireme.Api;

/// <summary>The annotations that control application failover.</summary>
public static class FailoverAnnotations
{
    /// <summary>On a pod or its namespace: "false" opts out of connection draining.</summary>
    public const string ConnectionDraining = "trireme.dev/connection-draining";

    /// <summary>On a Deployment or its namespace: "true" rolls a bad release back.</summary>
    public const string AutoRollback = "trireme.dev/auto-rollback";

    /// <summary>The reason of the ingress's event about a pod of a release that fails more requests than the last.</summary>
    public const string ReleaseFailing = "ReleaseFailing";

    /// <summary>On a workload, its pods or its namespace: "false" opts out of rebalancing.</summary>
    public const string Rebalance = "trireme.dev/rebalance";

    /// <summary>On a pod or its namespace: <see cref="Fence"/> opts in to self-fencing.</summary>
    public const string Failover = "trireme.dev/failover";

    /// <summary>The value of <see cref="Failover"/> that opts in.</summary>
    public const string Fence = "fence";

    /// <summary>On a Node, written by that node: the monitored peers that it cannot reach, comma-separated.</summary>
    public const string UnreachablePeers = "trireme.dev/unreachable-peers";

    /// <summary>On a Node that Trireme has cordoned for its turn in a reboot.</summary>
    public const string CordonedFor = "trireme.dev/cordoned-for";

    /// <summary>The value of <see cref="CordonedFor"/> for a reboot that nobody watches.</summary>
    public const string AutomaticReboot = "automatic-reboot";
}
