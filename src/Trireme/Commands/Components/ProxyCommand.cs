using System.CommandLine;
using System.Globalization;
using System.Net;
using Trireme.Api;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster;
using Trireme.Cluster.Supervision;
using Trireme.Component.Flags;
using Trireme.Component.Lifetime;
using Trireme.Component.Resolver;
using Trireme.Dns;
using Trireme.Packaging;
using Trireme.Proxy;
using Trireme.Proxy.Overlay;

namespace Trireme.Commands.Components;

/// <summary><c>trireme proxy</c>: services, routes and pod network of one node.</summary>
internal static class ProxyCommand
{
    public static Command Create()
    {
        var kubeconfig = ClusterFlags.Kubeconfig(required: true);
        var node = new LocalOption<string>("--hostname-override") { Description = "Name of the node", DefaultValueFactory = _ => Environment.MachineName };
        var clusterCidr = ComponentFlags.Range("--cluster-cidr", "Pod CIDR of the cluster", ClusterDefaults.PodRange);
        var serviceCidr = ComponentFlags.Range("--service-cluster-ip-range", "Service CIDR", ClusterDefaults.ServiceRange);
        var virtualIP = ComponentFlags.Address("--virtual-ip", "Virtual IP of the control plane; Services cannot use its reserved ports");
        var cniConfig = new Option<string?>("--cni-conf-dir") { Description = "CNI configuration directory; omit it to use another pod network" };
        var cniState = new Option<string>("--cni-state-dir") { Description = "Directory of the pod network's address leases", DefaultValueFactory = _ => "/var/lib/cni/networks" };
        var state = new Option<string?>("--state-dir") { Description = "Directory for cached rules, applied at startup while the API is unavailable" };
        var localDns = new LocalOption<string?>("--node-local-dns")
        {
            Description = $"Serve node-local DNS for this cluster domain, at {ClusterDefaults.NodeLocalDns} or {ClusterDefaults.NodeLocalDnsIPv6}",
            HelpName = "DOMAIN",
            DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.NodeLocalDnsVariable),
        };
        var mtu = new Option<int>("--mtu") { Description = "MTU of the pod network; 0 detects it" };
        var overlay = new LocalOption<OverlayMode>("--overlay")
        {
            Description = "When to tunnel pod traffic between nodes",
            DefaultValueFactory = _ => Enum.TryParse<OverlayMode>(Environment.GetEnvironmentVariable(MachineComponents.OverlayVariable), ignoreCase: true, out var mode) ? mode : default,
        };
        var asNode = new LocalOption<string?>("--node-kubeconfig")
        {
            Description = "Node kubeconfig, used to publish tunnel details; --kubeconfig by default",
            HelpName = "FILE",
            DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.NodeKubeconfigVariable),
        };
        var cniPlugins = new LocalOption<string?>("--cni-bin-dir")
        {
            Description = "Directory of the runtime's CNI plugins, used to restore host ports",
            DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.CniBinVariable),
        };
        var reconcile = new LocalOption<bool>("--reconcile-network")
        {
            Description = "Restore nftables tables, routes, links and sysctls that another program changes; true by default",
            DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.ReconcileNetworkVariable) != "false",
        };
        var conntrackMax = new LocalOption<int?>("--conntrack-max")
        {
            Description = "Raise nf_conntrack_max to this; 32768 per CPU and at least 131072 by default, 0 leaves it alone",
            DefaultValueFactory = _ => int.TryParse(Environment.GetEnvironmentVariable(MachineComponents.ConntrackMaxVariable), CultureInfo.InvariantCulture, out var max) ? max : null,
        };
        var balancers = ComponentFlags.Address("--balancer-healthz-address", "Address at which load balancers get /healthz and /livez");
        var healthAddress = ComponentFlags.Address("--healthz-bind-address", "Address of the health endpoints", IPAddress.Loopback);
        var healthPort = new Option<int>("--healthz-port") { Description = "Port of the health endpoints", DefaultValueFactory = _ => Ports.ProxyHealthz };
        var verbosity = ComponentFlags.Verbosity();
        return new Command("proxy", "Run the network proxy of a node")
        {
            kubeconfig, node, clusterCidr, serviceCidr, virtualIP, cniConfig, cniState, state, localDns, mtu, healthAddress, healthPort, verbosity,
            overlay, asNode, balancers, cniPlugins, reconcile, conntrackMax,
        }.RunsComponent(kubeconfig, verbosity, async (parsed, process, stop) =>
        {
            var disabled = DisableOption.OfSupervisor();
            var options = new ProxyOptions
            {
                PodNetwork = !disabled.HasFlag(BuiltIn.PodNetwork),
                ServiceProxy = !disabled.HasFlag(BuiltIn.ServiceProxy),
                NetworkPolicy = !disabled.HasFlag(BuiltIn.NetworkPolicy),
                NodeName = parsed.GetRequiredValue(node),
                ClusterCidr = parsed.GetRequiredValue(clusterCidr),
                ServiceCidr = parsed.GetRequiredValue(serviceCidr),
                MachineAddresses = parsed.GetValue(virtualIP) is { } address ? [address] : [],
                CniConfigFolder = parsed.GetValue(cniConfig),
                CniStateFolder = parsed.GetRequiredValue(cniState),
                CniPluginFolder = parsed.GetValue(cniPlugins),
                ReconcileNetwork = parsed.GetValue(reconcile),
                ConntrackMax = parsed.GetValue(conntrackMax),
                StateFolder = parsed.GetValue(state),
                NodeLocalDns = parsed.GetValue(localDns) is { Length: > 0 },
                Mtu = parsed.GetValue(mtu),
                Overlay = parsed.GetValue(overlay),
                BalancerHealthAddress = parsed.GetValue(balancers),
                HealthAddress = parsed.GetRequiredValue(healthAddress),
                HealthPort = parsed.GetValue(healthPort),
            };
            using var nodeClient = parsed.GetValue(asNode) is { Length: > 0 } file && Kubeconfig.Load(file).ToOptions() is { } identity
                ? ApiClient.Create(identity, process.Loggers, process.Time, ProductVersion.UserAgent("proxy"))
                : null;
            var dns = new DnsOptions
            {
                ClusterDomain = parsed.GetValue(localDns) ?? "",
                ClusterCidr = options.ClusterCidr,
                ServiceCidr = options.ServiceCidr,
                CacheDirectory = options.StateFolder,
                Problems = new NodeProblemReporter(options.NodeName, nodeClient ?? process.Client, process.Time, process.Loggers.CreateLogger("Trireme.Dns")),
            };
            await ProxyHost.RunAsync(
                options,
                process.Client,
                nodeClient ?? process.Client,
                (informers, metrics, token) => Loops.RunTogetherAsync(
                    token,
                    end => options.NodeLocalDns ? DnsHost.RunOnNodeAsync(dns, informers, metrics, process.Loggers, process.Time, end) : Task.CompletedTask,
                    end => HostResolver.PublishAsync(() => ResolvConf.Find(), HostResolver.PublishedPath, process.Time, process.Loggers.CreateLogger("Trireme.Dns"), end)),
                process.Loggers,
                process.Time,
                stop);
        });
    }
}
