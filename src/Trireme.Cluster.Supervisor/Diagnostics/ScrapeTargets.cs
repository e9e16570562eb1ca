using System.Net;
using Trireme.Api;
using Trireme.Api.Documents;

namespace Trireme.Cluster.Diagnostics;

/// <summary>Prometheus HTTP service discovery. Debian builds Prometheus without Kubernetes discovery.</summary>
internal static class ScrapeTargets
{
    private const int Relay = Ports.SupervisorMetrics;

    private static readonly (string Job, int Port, string Path)[] s_ofNodes =
    [
        ("supervisor", Relay, "/metrics/supervisor"),
        ("kubelet", Ports.Kubelet, "/metrics"),
        ("cadvisor", Ports.Kubelet, "/metrics/cadvisor"),
        ("kube-proxy", Relay, "/metrics/proxy"),
        ("coredns", Relay, "/metrics/dns"),
        ("containerd", Relay, "/metrics/containerd"),
        ("storage-agent", Relay, "/metrics/storage-agent"),
    ];

    private static readonly (string Job, int Port, string Path)[] s_ofServers =
    [
        .. s_ofNodes,
        ("apiserver", Ports.ApiServer, "/metrics"),
        ("etcd", Relay, "/metrics/etcd"),
        ("kube-scheduler", Relay, "/metrics/scheduler"),
        ("kube-controller-manager", Relay, "/metrics/controller-manager"),
        ("ingress", Relay, "/metrics/ingress"),
        ("witnesses", Relay, "/metrics/witnesses"),
    ];

    public static string ToJson(IEnumerable<KnownMachine> machines) =>
        new ApiArray(
            from machine in machines
            where machine.IsNode
            from target in machine.IsServer ? s_ofServers : s_ofNodes
            select new ApiObject
            {
                { "targets", ApiArray.OfStrings([$"{new IPEndPoint(IPAddress.Parse(machine.Address), target.Port)}"]) },
                {
                    "labels",
                    new ApiObject
                    {
                        { "job", target.Job },
                        { "node", machine.Name },
                        { "instance", machine.Name },
                        { "__metrics_path__", target.Path },
                    }
                },
            }
        ).ToString();
}
