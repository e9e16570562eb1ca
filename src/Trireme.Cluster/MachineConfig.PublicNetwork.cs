using System.Net;

namespace Trireme.Cluster;

/// <content>Public and floating addresses of rented machines.</content>
public sealed partial record MachineConfig
{
    /// <summary>The Node's ExternalIP; null for none.</summary>
    public IPAddress? ExternalAddress { get; init; }

    /// <summary>Whether the cluster's ports are closed on other interfaces that have a public address.</summary>
    public bool ClosesPublicPorts { get; init; } = true;

    /// <summary>Routes the virtual IP to this server. No cluster setting, because it runs as root.</summary>
    public string? VirtualIPProgram { get; init; }

    /// <summary>Whether this server competes for running <see cref="VirtualIPProgram"/>.</summary>
    public bool MovesVirtualIP => IsServer && VirtualIPIsRouted && VirtualIPProgram is not null;

    private static Setting[] PublicNetworkSettings() =>
        [
            new(
                "externalAddress",
                Scope.Machine,
                "The node's ExternalIP, at which Ingresses and LoadBalancer Services without a pool are also served",
                c => c.ExternalAddress?.ToString(),
                (c, v) => c with { ExternalAddress = IPAddress.Parse(v) }
            )
            {
                Syntax = SettingSyntax.Address,
                IsSetRemotely = true,
                Restarts = ["kubelet"],
            },
            new(
                "closePublicPorts",
                Scope.Machine,
                "Whether the cluster's ports are closed on other interfaces with a public address; true by default",
                c => c.ClosesPublicPorts ? null : "false",
                (c, v) => c with { ClosesPublicPorts = IsTrue(v) }
            )
            {
                Syntax = SettingSyntax.Boolean,
                IsShared = true,
            },
            new(
                "virtualIPProgram",
                Scope.Machine,
                "Servers in routed mode only: executable that has the provider route the virtual IP to this server",
                c => c.VirtualIPProgram,
                (c, v) => c with { VirtualIPProgram = v }
            )
            {
                Syntax = SettingSyntax.AbsolutePath,
            },
        ];
}
