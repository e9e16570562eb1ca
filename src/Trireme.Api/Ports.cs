namespace Trireme.Api;

/// <summary>Ports that every machine uses.</summary>
public static class Ports
{
    /// <summary>The API, on servers.</summary>
    public const int ApiServer = 6443;

    /// <summary>The machine's own balancer over all API servers, on the loopback address.</summary>
    public const int Balancer = 7443;

    /// <summary>Where machines fetch a program from a server while an upgrade is under way.</summary>
    public const int Programs = 7444;

    /// <summary>UDP: where servers answer machines of their link that have lost all of them.</summary>
    public const int Search = 7445;

    /// <summary>The supervisor: its metrics on loopback; with TLS on the machine's address, all metrics and logs.</summary>
    public const int SupervisorMetrics = 7446;

    /// <summary>UDP: the failure detector's probes between nodes.</summary>
    public const int PeerProbes = 7447;

    /// <summary>Where servers extend the permits of nodes with fenced pods while the API is down.</summary>
    public const int Fencing = 7448;

    /// <summary>containerd's metrics, on loopback.</summary>
    public const int ContainerdMetrics = 7449;

    /// <summary>The storage agent's metrics, on loopback.</summary>
    public const int StorageMetrics = 7450;

    /// <summary>Ceph's monitors, with replicated storage. Its other daemons take free ports from 6800 up.</summary>
    public const int CephMonitor = 3300;

    public const int EtcdClient = 2379;
    public const int EtcdPeer = 2380;

    /// <summary>etcd's plain health and metrics, on the loopback address.</summary>
    public const int EtcdMetrics = 2381;

    public const int Kubelet = 10250;
    public const int KubeletHealthz = 10248;
    public const int ControllerManager = 10257;
    public const int Scheduler = 10259;
    public const int ProxyHealthz = 10256;

    /// <summary>The proxy's health and metrics on loopback while another Service proxy needs the usual port.</summary>
    public const int AlternateProxyHealthz = 7451;

    /// <summary>UDP: tunnels between the pods of machines in different networks. Not a usual port of VXLAN, which a machine's owner may use.</summary>
    public const int Vxlan = 8484;

    /// <summary>UDP: the same, encrypted. Not WireGuard's usual port either.</summary>
    public const int WireGuard = 51884;

    /// <summary>Health and metrics of the ingress proxy, on loopback.</summary>
    public const int IngressHealthz = 10254;

    /// <summary>Those at which the ingress proxy serves: above what Linux gives to outgoing connections, and apart from node ports.</summary>
    public const int FirstOfIngress = 61000, CountOfIngress = 4000;

    /// <summary>What no Service may take on a machine's address: the cluster's own ports, those of kube-proxy's metrics, of BGP and BFD, and that of SSH, by which a machine is mended.</summary>
    public static IReadOnlySet<int> OfMachines { get; } = new HashSet<int>
    {
        22, 179, 3784, 10249, EtcdClient, EtcdPeer, EtcdMetrics, ApiServer, Programs, Search, Kubelet, KubeletHealthz, ProxyHealthz, ControllerManager, Scheduler, Vxlan, WireGuard,
        PeerProbes, Fencing, SupervisorMetrics,
    };
}
