namespace Trireme.Cluster;

/// <content>Extra flags of components, as <c>--NAME=VALUE</c> separated by spaces.</content>
public sealed partial record MachineConfig
{
    public string? ApiServerArgs { get; init; }

    public string? ControllerManagerArgs { get; init; }

    public string? SchedulerArgs { get; init; }

    public string? KubeletArgs { get; init; }

    public string? ProxyArgs { get; init; }

    public string? EtcdArgs { get; init; }

    /// <summary>The extra flags of a component.</summary>
    public string[] ExtraArgumentsOf(string component) =>
        ExtraArguments.Split(
            component switch
            {
                "apiserver" => ApiServerArgs,
                "controller-manager" => ControllerManagerArgs,
                "scheduler" => SchedulerArgs,
                "kubelet" => KubeletArgs,
                "proxy" => ProxyArgs,
                "etcd" => EtcdArgs,
                _ => null,
            }
        );

    private static Setting[] ArgumentSettings() =>
        [
            ArgumentSetting("apiServerArgs", "apiserver", (c, v) => c with { ApiServerArgs = v }),
            ArgumentSetting("controllerManagerArgs", "controller-manager", (c, v) =>
                c with
                {
                    ControllerManagerArgs = v,
                }
            ),
            ArgumentSetting("schedulerArgs", "scheduler", (c, v) => c with { SchedulerArgs = v }),
            ArgumentSetting("kubeletArgs", "kubelet", (c, v) => c with { KubeletArgs = v }),
            ArgumentSetting("proxyArgs", "proxy", (c, v) => c with { ProxyArgs = v }),
            ArgumentSetting("etcdArgs", "etcd", (c, v) => c with { EtcdArgs = v }),
        ];

    private static Setting ArgumentSetting(
        string key,
        string component,
        Func<MachineConfig, string, MachineConfig> set
    ) =>
        new(
            key,
            Scope.Machine,
            $"Extra {component} flags, as --NAME=VALUE in a list or separated by spaces",
            c => string.Join(' ', c.ExtraArgumentsOf(component)),
            (c, v) => set(c, ExtraArguments.Checked(component, v))
        )
        {
            Syntax = SettingSyntax.Words with { Pattern = @"--[a-z][-a-z0-9]*(=\S+)?" },
            IsShared = true,
            ServersOnly = component is "apiserver" or "controller-manager" or "scheduler",
            Restarts = [component],
        };
}
