using Trireme.Api;

namespace Trireme.Cluster;

/// <content>Which built-in parts run.</content>
public sealed partial record MachineConfig
{
    public const string DisableKey = "disable";

    /// <summary>The parts that are left to other programs.</summary>
    public BuiltIn Disabled { get; init; }

    /// <summary>Node-local DNS needs our rules: to reach it, to pass policies and to fall back to the replicas.</summary>
    public bool RunsNodeLocalDns => NodeLocalDns && Runs(BuiltIn.Dns | BuiltIn.ServiceProxy | BuiltIn.NetworkPolicy);

    /// <summary>The loopback port of the proxy's health and metrics.</summary>
    public int ProxyHealthPort => Runs(BuiltIn.ServiceProxy) ? Ports.ProxyHealthz : Ports.AlternateProxyHealthz;

    /// <summary>Whether all of these parts are on.</summary>
    public bool Runs(BuiltIn parts) => ((ServesIngress ? Disabled : Disabled | BuiltIn.Ingress) & parts) == 0;

    private static Setting DisableSetting() =>
        new(
            DisableKey,
            Scope.Cluster,
            $"Built-in parts to switch off, comma-separated: {BuiltInNames.Choices}",
            c => BuiltInNames.Format(c.Disabled),
            (c, v) => c with { Disabled = BuiltInNames.Parse(v) }
        )
        {
            Syntax = SettingSyntax.List with { Choices = BuiltInNames.All },
            Flag = "--disable PARTS",
            Restarts = ["controller-manager", "kubelet", "proxy"],
        };
}
