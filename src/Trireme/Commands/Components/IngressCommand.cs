using System.CommandLine;
using System.Net;
using Trireme.Api;
using Trireme.Cluster.Supervision;
using Trireme.Component.Flags;
using Trireme.Ingress;
using Trireme.Ingress.Scheduling;
using Trireme.Packaging;

namespace Trireme.Commands.Components;

/// <summary><c>trireme ingress</c>: one replica of the proxy for Ingresses and Gateways.</summary>
internal static class IngressCommand
{
    public static Command Create()
    {
        var kubeconfig = ClusterFlags.Kubeconfig(required: true);
        var node = new LocalOption<string>("--hostname-override") { Description = "Name of the node", DefaultValueFactory = _ => Environment.MachineName };
        var address = ComponentFlags.Address("--node-ip", "Node address to listen on");
        address.Required = true;
        var state = new Option<string?>("--state-dir") { Description = "Directory that preserves ports and routes across restarts" };
        var secretsKey = new LocalOption<string?>("--secrets-key-file")
        {
            Description = "Key that encrypts the saved routes, created if missing; without it, startup waits for the API",
            DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.SecretsKeyVariable),
        };
        var accessLog = new Option<bool>("--access-log") { Description = "Write a line for each request to standard output" };
        var healthPort = new Option<int>("--healthz-port") { Description = "Port of health and metrics on the loopback address", DefaultValueFactory = _ => Ports.IngressHealthz };
        var verbosity = ComponentFlags.Verbosity();
        return new Command("ingress", "Run the Ingress and Gateway proxy of a node")
        {
            kubeconfig, node, address, state, secretsKey, accessLog, healthPort, verbosity,
        }.RunsComponent(kubeconfig, verbosity, (parsed, process, stop) =>
        {
            PollingThreads.RunCompletionsInline();
            var options = new IngressOptions
            {
                NodeName = parsed.GetRequiredValue(node),
                NodeAddress = parsed.GetRequiredValue(address),
                ClusterDomain = Environment.GetEnvironmentVariable(MachineComponents.IngressDomainVariable) ?? ClusterDefaults.Domain,
                VirtualIP = IPAddress.TryParse(Environment.GetEnvironmentVariable(MachineComponents.IngressVirtualIPVariable), out var virtualIP) ? virtualIP : null,
                Acme = AcmeFromEnvironment(),
                StateFolder = parsed.GetValue(state),
                SecretsKeyFile = parsed.GetValue(secretsKey) is { Length: > 0 } key ? key : null,
                AccessLog = parsed.GetValue(accessLog) ? Console.OpenStandardOutput() : null,
                HealthPort = parsed.GetValue(healthPort),
            };
            return IngressHost.RunAsync(options, process.Client, process.Loggers, process.Time, stop);
        });
    }

    private static AcmeOptions? AcmeFromEnvironment() =>
        Environment.GetEnvironmentVariable(MachineComponents.IngressAcmeVariable)?.Split('\n') is [var email, var server, var dns, var flags, var file]
            ? new(email, new Uri(server)) { DnsProvider = dns.Length > 0 ? dns : null, Arguments = flags.Split(' ', StringSplitOptions.RemoveEmptyEntries), EnvironmentFile = file }
            : null;
}
