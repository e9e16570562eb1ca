using System.CommandLine;
using Microsoft.Extensions.Logging;
using Trireme.Api.Pods;
using Trireme.Ceph.Mounts;
using Trireme.Client.Informers;
using Trireme.Cluster;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Health;
using Trireme.Cluster.Supervision;
using Trireme.Component.Flags;
using Trireme.Component.Lifetime;
using Trireme.Output;
using Trireme.Primitives;
using Trireme.Volumes.Controllers;
using Trireme.Volumes.Nodes;

namespace Trireme.Commands.Components;

/// <summary><c>trireme storage-agent</c>: started by the supervisor where replicated storage is enabled.</summary>
internal static class StorageAgentCommand
{
    private const string ProbeFlag = "--probe-volumes";

    public static Command Create()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var verbosity = ComponentFlags.Verbosity();
        var probe = new Option<bool>(ProbeFlag) { Description = "Serve an agent's volume probes (internal)" };
        var sync = new Option<string>(CephComponents.SyncFlag)
        {
            Description = "Write out a volume (internal)",
            HelpName = "PATH",
        };
        var command = new Command(CephComponents.Agent, "Run this node's agent for replicated storage")
        {
            dataDirectory,
            verbosity,
            probe,
            sync,
        };
        return command.Runs(
            async (parsed, cancellationToken) =>
            {
                if (parsed.GetValue(probe))
                {
                    var serving = Task.Run(() => ProbeWorker.Serve(Console.In, Console.Out), cancellationToken);
                    await serving.WaitAsync(cancellationToken);
                    return ExitCode.Done;
                }

                if (parsed.GetValue(sync) is { } volume)
                {
                    VolumeSync.Serve(volume, Console.Out);
                    return ExitCode.Done;
                }

                using var loggers = ComponentFlags.CreateLoggers(parsed, verbosity, MachineClock.Time);
                var directory = MachineOptions.Directory(parsed, dataDirectory);
                await CreateHost(directory, loggers, MachineClock.Time).RunAsync(cancellationToken);
                return ExitCode.Done;
            }
        );
    }

    private static StorageAgentHost CreateHost(MachineDirectory directory, ILoggerFactory loggers, TimeProvider time)
    {
        var config = MachineConfig.TryLoad(directory)
            ?? throw new ConfigurationException(
                $"{directory.Config} does not exist: run 'trireme init' or 'trireme join' first"
            );
        var clients = new ClientHealth(time);
        return new StorageAgentHost(directory, config, loggers, time)
        {
            ClientProblem = () => clients.Problem,
            NodePart = new("node plugin", (api, ceph, stop) =>
            {
                var informers = new InformerFactory(api, loggers, time);
                var switches = new SwitchWatch(informers);
                var options = new NodePluginOptions
                {
                    NodeName = config.Name,
                    KubeletRoot = directory.Kubelet,
                    CephConfig = ceph.Credentials.ConfigFile,
                    CephUser = ceph.Credentials.User["client.".Length..],
                    CephKeyring = ceph.Credentials.KeyringFile,
                    Health = clients,
                    IsAutomationPaused = () =>
                        PauseMarker.IsSet(directory) || !switches.IsOn(FailoverSwitch.VolumeRemounts),
                    ProbeCommand = [.. Programs.This(), CephComponents.Agent, ProbeFlag],
                    Sync = CephComponents.VolumeSync,
                };
                return Loops.RunTogetherAsync(stop, informers.RunAsync, token =>
                    NodePlugin.RunAsync(options, time, loggers, token)
                );
            }),
            LeaderParts =
            [
                new("volume controllers", (api, ceph, stop) =>
                    VolumeControllers.RunAsync(new(api, ceph, time, new Random(), loggers), stop)
                ),
                new("restore cleanup", (api, _, stop) => RestoreCleanup.RunAsync(directory, api, time, loggers, stop)),
                new("health report", (api, ceph, stop) =>
                    HealthReporter.RunAsync(api, ceph, time, loggers.CreateLogger("Health"), stop)
                ),
            ],
        };
    }
}
