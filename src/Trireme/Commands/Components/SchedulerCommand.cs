using System.CommandLine;
using System.Net;
using Trireme.Component.Flags;
using Trireme.Scheduler;

namespace Trireme.Commands.Components;

/// <summary><c>trireme scheduler</c>: assigns pods to nodes. Flags are kube-scheduler's.</summary>
internal static class SchedulerCommand
{
    private static readonly SchedulerOptions s_defaults = new();

    private static readonly Option<string?> s_kubeconfigFlag = ClusterFlags.Kubeconfig();

    private static readonly LeaderElectionFlags s_election = new(s_defaults.LeaderElect, s_defaults.Election);

    private static readonly Option<IPAddress> s_bindAddress = ComponentFlags.Address(
        "--bind-address", "Address of the health and metrics server", s_defaults.BindAddress);

    private static readonly Option<int> s_securePort = new("--secure-port")
    {
        Description = "HTTPS port of the health and metrics server; 0 disables it",
        DefaultValueFactory = _ => s_defaults.SecurePort ?? 0,
    };

    private static readonly Option<string> s_schedulerName = new("--scheduler-name")
    {
        Description = "Schedule pods with this spec.schedulerName",
        DefaultValueFactory = _ => s_defaults.SchedulerName,
    };

    private static readonly Option<int> s_verbosity = ComponentFlags.Verbosity();

    public static Command Create()
    {
        var command = new Command("scheduler", "Run the scheduler")
        {
            s_kubeconfigFlag, s_bindAddress, s_securePort,
            s_schedulerName, s_verbosity,
        };
        s_election.AddTo(command);
        return command.RunsComponent(
            s_kubeconfigFlag, s_verbosity, (parsed, process, stop) => SchedulerHost.RunAsync(Options(parsed), process.Client, process.Loggers, process.Time, stop));
    }

    internal static SchedulerOptions Options(ParseResult result) => new()
    {
        SchedulerName = result.GetValue(s_schedulerName)!,
        LeaderElect = result.GetValue(s_election.Enabled),
        Election = s_election.Of(result),
        BindAddress = result.GetValue(s_bindAddress)!,
        SecurePort = result.GetValue(s_securePort) is > 0 and var port ? port : null,
    };
}
