using System.CommandLine;
using System.Net;
using Trireme.Api;
using Trireme.Cluster.Supervision;
using Trireme.Component.Flags;
using Trireme.Dns;
using Trireme.Proxy;

namespace Trireme.Commands;

/// <summary><c>trireme proxy</c>: services, routes and pod network of one node.</summary>
internal static class ProxyCommand
{
    public static Command Create()
    {
        var kubeconfig = ClusterFlags.Kubeconfig(required: true);
        var node = new Option<string>("--hostname-override") { Description = "Name of the node", DefaultValueFactory = _ => Environment.MachineName };
        var clusterCidr = ComponentFlags.Range("--cluster-cidr", "Range of all pod addresses", ClusterDefaults.PodRange);
        var serviceCidr = ComponentFlags.Range("--service-cluster-ip-range", "Range of service addresses", ClusterDefaults.ServiceRange);
        var virtualIP = ComponentFlags.Address("--virtual-ip", "Address that always belongs to a healthy server: no service may take its ports of the cluster");
        var cniConfig = new Option<string?>("--cni-conf-dir") { Description = "Folder of the runtime's network configuration; without it the pod network is left to others" };
        var cniState = new Option<string>("--cni-state-dir") { Description = "Folder of the pod network's address leases", DefaultValueFactory = _ => "/var/lib/cni/networks" };
        var state = new Option<string?>("--state-dir") { Description = "Folder for the last known rules, applied at a start without an API server" };
        var localDns = new Option<string?>("--node-local-dns")
        {
            Description = $"Answer this node's pods for this cluster domain, at {ClusterDefaults.NodeLocalDns} or {ClusterDefaults.NodeLocalDnsIPv6}",
            HelpName = "DOMAIN",
            DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.NodeLocalDnsVariable),
        };
        var mtu = new Option<int>("--mtu") { Description = "Largest packet of the pod network; 0 leaves it to the kernel" };
        var healthAddress = ComponentFlags.Address("--healthz-bind-address", "Address of the health endpoints", IPAddress.Loopback);
        var healthPort = new Option<int>("--healthz-port") { Description = "Port of the health endpoints", DefaultValueFactory = _ => Ports.ProxyHealthz };
        var verbosity = ComponentFlags.Verbosity();
        return new Command("proxy", "Run the network proxy of a node")
        {
            kubeconfig, node, clusterCidr, serviceCidr, virtualIP, cniConfig, cniState, state, localDns, mtu, healthAddress, healthPort, verbosity,
        }.RunsComponent(kubeconfig, verbosity, (parsed, process, stop) =>
        {
            var options = new ProxyOptions
            {
                NodeName = parsed.GetRequiredValue(node),
                ClusterCidr = parsed.GetRequiredValue(clusterCidr),
                ServiceCidr = parsed.GetRequiredValue(serviceCidr),
                MachineAddresses = parsed.GetValue(virtualIP) is { } address ? [address] : [],
                CniConfigFolder = parsed.GetValue(cniConfig),
                CniStateFolder = parsed.GetRequiredValue(cniState),
                StateFolder = parsed.GetValue(state),
                NodeLocalDns = parsed.GetValue(localDns) is { Length: > 0 },
                Mtu = parsed.GetValue(mtu),
                HealthAddress = parsed.GetRequiredValue(healthAddress),
                HealthPort = parsed.GetValue(healthPort),
            };
            var dns = new DnsOptions { ClusterDomain = parsed.GetValue(localDns) ?? "", ClusterCidr = options.ClusterCidr, ServiceCidr = options.ServiceCidr, CacheDirectory = options.StateFolder };
            return ProxyHost.RunAsync(
                options,
                process.Client,
                (informers, metrics, token) => options.NodeLocalDns ? DnsHost.RunOnNodeAsync(dns, informers, metrics, process.Loggers, process.Time, token) : Task.CompletedTask,
                process.Loggers,
                process.Time,
                stop);
        });
    }
}
