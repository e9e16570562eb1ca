namespace Trireme.Component.Certificates;

/// <summary>
/// Names in the certificates that Trireme makes for itself. None is of <c>system:masters</c>, whose rights nobody can take away: what each may do hangs on
/// bindings that the API server makes (Bootstrap/OwnRights.cs there).
/// </summary>
public static class ClusterIdentities
{
    /// <summary>User as whom API servers ask kubelets.</summary>
    public const string KubeletClient = "kube-apiserver-kubelet-client";

    /// <summary>User as whom the controllers act.</summary>
    public const string ControllerManager = "system:kube-controller-manager";

    /// <summary>User as whom the scheduler acts.</summary>
    public const string Scheduler = "system:kube-scheduler";

    /// <summary>User as whom the proxies of servers act.</summary>
    public const string Proxy = "system:kube-proxy";

    /// <summary>User as whom the servers' proxies for Ingresses and Gateways act.</summary>
    public const string Ingress = "system:trireme-ingress";

    /// <summary>User as whom the replicas of cluster DNS read; they alone have a service account's token and no certificate.</summary>
    public const string Dns = "system:serviceaccount:kube-system:coredns";

    /// <summary>Group of the people who administer the cluster, by <c>admin.conf</c>.</summary>
    public const string Administrators = "trireme:cluster-admins";

    /// <summary>Group of the servers' supervisors, which look for API servers.</summary>
    public const string Supervisors = "trireme:supervisors";
}
