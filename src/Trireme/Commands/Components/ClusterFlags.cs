using System.CommandLine;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Components;

/// <summary>What a component of a cluster runs on.</summary>
/// <param name="Client">Its connection to the API servers.</param>
/// <param name="Loggers">Its log.</param>
/// <param name="Time">Its clock.</param>
internal sealed record ComponentProcess(ApiClient Client, ILoggerFactory Loggers, TimeProvider Time);

/// <summary>How a component that may run on a machine or in a pod finds its API servers.</summary>
internal static class ClusterFlags
{
    /// <summary>The flag that names servers and identity.</summary>
    /// <param name="required">Whether the component does without the identity of the pod that it runs in.</param>
    public static Option<string?> Kubeconfig(bool required = false) => new("--kubeconfig")
    {
        Description = required ? "Path of the kubeconfig file" : "Path of the kubeconfig file; without it the pod's service account is used",
        HelpName = "FILE",
        Required = required,
    };

    /// <summary>Makes the command a component: it gets clock, log and client, and runs until it is told to stop. The command's name is that of its user agent.</summary>
    public static Command RunsComponent(
        this Command command, Option<string?> kubeconfig, Option<int> verbosity, Func<ParseResult, ComponentProcess, CancellationToken, Task> run) =>
        command.Runs(async (parsed, cancellationToken) =>
        {
            var time = MachineClock.Time;
            using var loggers = ComponentFlags.CreateLoggers(parsed, verbosity, time);
            using var client = ApiClient.Create(Resolve(parsed, kubeconfig), loggers, time, ProductVersion.UserAgent(command.Name));
            await run(parsed, new ComponentProcess(client, loggers, time), cancellationToken);
            return ExitCode.Done;
        });

    private static ApiClientOptions Resolve(ParseResult parsed, Option<string?> kubeconfig) =>
        (parsed.GetValue(kubeconfig) is { } path ? Client.Configuration.Kubeconfig.Load(path).ToOptions() : Client.Configuration.Kubeconfig.InCluster())
        ?? throw new UsageException("No API server is configured: use --kubeconfig, or run in a pod with a service account");
}
