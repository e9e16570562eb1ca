using System.CommandLine;
using Trireme.Api;
using Trireme.Component.Flags;
using Trireme.Ingress;

namespace Trireme.Commands;

/// <summary><c>trireme ingress</c>: one replica of the proxy for Ingresses and Gateways.</summary>
internal static class IngressCommand
{
    public static Command Create()
    {
        var kubeconfig = ClusterFlags.Kubeconfig(required: true);
        var node = new Option<string>("--hostname-override") { Description = "Name of the node", DefaultValueFactory = _ => Environment.MachineName };
        var address = ComponentFlags.Address("--node-ip", "Address of the node, at which it listens");
        address.Required = true;
        var state = new Option<string?>("--state-dir") { Description = "Folder in which it notes its ports, to have the same after a restart" };
        var accessLog = new Option<bool>("--access-log") { Description = "Write a line for each request to standard output" };
        var healthPort = new Option<int>("--healthz-port") { Description = "Port of health and metrics on the loopback address", DefaultValueFactory = _ => Ports.IngressHealthz };
        var verbosity = ComponentFlags.Verbosity();
        return new Command("ingress", "Serve Ingresses and Gateways on a node")
        {
            kubeconfig, node, address, state, accessLog, healthPort, verbosity,
        }.RunsComponent(kubeconfig, verbosity, (parsed, process, stop) =>
        {
            var options = new IngressOptions
            {
                NodeName = parsed.GetRequiredValue(node),
                NodeAddress = parsed.GetRequiredValue(address),
                StateFolder = parsed.GetValue(state),
                AccessLog = parsed.GetValue(accessLog) ? Console.OpenStandardOutput() : null,
                HealthPort = parsed.GetValue(healthPort),
            };
            return IngressHost.RunAsync(options, process.Client, process.Loggers, process.Time, stop);
        });
    }
}
